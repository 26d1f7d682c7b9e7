package diagnostics

import (
	"log/slog"

	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
)

// Rollouts queries voters for those details of a rollout that other members do not have.
type Rollouts struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Plans   *plans.Tracker
	// Replica returns this node's Raft replica, or nil.
	Replica func() *consensus.Replica
	Log     *slog.Logger
}

// Protocols lists the protocols that Rollouts serves.
func (ro *Rollouts) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		courseProtocol.Serve(ro.handleCourse),
		comparisonProtocol.Serve(ro.handleComparison),
		concurrentProtocol.Serve(ro.handleConcurrent),
	}
}
