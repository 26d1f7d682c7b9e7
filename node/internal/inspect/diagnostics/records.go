package diagnostics

import (
	"fmt"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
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
		{Name: PreserveProtocol, Bulk: true, MaxRequest: maxEvidenceRequestBytes, Handler: rd.handleEvidence},
		{Name: audit.Protocol, Bulk: true, MaxRequest: audit.MaxRequestBytes, Handler: rd.handleAudit},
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
	v := rd.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, model.ErrNotReady
	}
	m := v.Roster.ByID(member.ID(name))
	switch {
	case m == nil:
		var names []string
		for i := range v.Roster.Members {
			names = append(names, string(v.Roster.Members[i].ID))
		}
		if near := human.Nearest(name, names); near != "" && near != name {
			return nil, fmt.Errorf("%w: %q; did you mean %s?", model.ErrNoMember, name, near)
		}
		return nil, fmt.Errorf("%w: %q", model.ErrNoMember, name)
	case !rd.Cluster.IsOperator(rd.Cluster.Key()):
		return nil, fmt.Errorf("%w: %s", model.ErrNotOperator, OperatorsOnly)
	}
	return m, nil
}
