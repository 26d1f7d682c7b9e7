// Package metadata keeps a node up to date with the swarm's signed metadata: trust metadata, roster,
// orders, gossip keys and freeze tokens. It only transports them. verified.Keeper checks them.
package metadata

import (
	"log/slog"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/join"
)

// Config holds the dependencies of a Syncer.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Documents *documents.Fetcher
	// IsLeader reports whether this node is the Raft leader.
	IsLeader func() bool
	Log      *slog.Logger
}

// A Syncer exchanges metadata with other members.
type Syncer struct {
	Config
	Refusals Refusals
	newcomer chan struct{} // signals that gossip has seen a member that is not in the roster; capacity 1
}

// NewSyncer returns a Syncer. The node starts the Syncer's loops once the node is ready.
func NewSyncer(cfg Config) *Syncer { return &Syncer{Config: cfg, newcomer: make(chan struct{}, 1)} }

// Protocols lists the protocols that the Syncer serves.
func (sy *Syncer) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: join.MetaProtocol, Bulk: true, MaxRequest: join.MaxMetaRequestBytes, Handler: sy.handlePull},
		{Name: PushProtocol, Idempotent: true, MaxRequest: maxOrderPushBytes, Handler: sy.handlePush},
	}
}

// AdmitGossip reports whether gossip should accept a member. Only members in the roster are
// accepted.
func (sy *Syncer) AdmitGossip(i member.Index, _ string) bool {
	v := sy.Cluster.View()
	// Before the first order, an unknown member is the only sign of a newer roster. Large swarms
	// are excluded, because their roster would be fetched too often.
	if v.Roster != nil && int(i) >= len(v.Roster.Members) && v.Order == nil && int(i) < sy.Cluster.LargeFrom {
		async.Signal(sy.newcomer)
	}
	return v.Roster != nil && v.Roster.At(i) != nil
}
