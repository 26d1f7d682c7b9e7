package diagnostics

import (
	"log/slog"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/inspect/spool"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
)

// Records serves a node's logs, audit records and evidence bundles. These may contain secrets, so a
// member sends them to another node only if that is an operator's node.
type Records struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Documents *documents.Fetcher
	Programs  *programs.Set
	History   *history.Log
	Metrics   *Metrics
	Recorder  *auditlog.Recorder // set before the node is ready
	// Status and Nodes return the node's status documents, which are part of the evidence.
	Status func() *model.Status
	Nodes  func() *model.Nodes
	Log    *slog.Logger

	spools spool.Store
}

// Protocols lists the protocols that Records serves.
func (rd *Records) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: LogsProtocol, Bulk: true, MaxRequest: maxLogsRequestBytes, Handler: rd.handleLogs},
		evidenceProtocol.Serve(rd.handleEvidence),
		auditProtocol.Serve(rd.handleAudit),
	}
}

// Close removes the evidence that is being served.
func (rd *Records) Close() { rd.spools.Close() }

// authorizedTarget returns the member with the given name, or nil if the name refers to this node.
// It returns an error if this node is not allowed to request sensitive data from that member.
func (rd *Records) authorizedTarget(name string) (*member.Member, error) {
	if name == "" || name == string(rd.Cluster.ID()) {
		return nil, nil
	}
	return rd.RPC.MemberForOperator(member.ID(name), OperatorsOnly)
}
