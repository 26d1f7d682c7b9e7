package diagnostics

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
	"github.com/starling-swarm/starling/node/internal/inspect/spool"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/model"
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
		{Name: releaseLogsProtocol, Bulk: true, MaxRequest: manifest.DigestBytes + maxLogsRequestBytes, Handler: rd.handleReleaseLogs},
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

var auditProtocol = rpc.Method[audit.Request, audit.Page]{
	Name: audit.Protocol, Format: audit.Format, MaxRequest: audit.MaxRequestBytes, MaxResponse: audit.MaxAnswerBytes, Bulk: true,
}

// Audit returns a page of a member's audit records. An operator's node may query any member. Other
// nodes may query only themselves. The records are not verified.
func (rd *Records) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	if !rd.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	if q.Seal != "" {
		d, err := manifest.ParseDigest(q.Seal)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
		}
		return &audit.Page{Schema: audit.Schema, Signature: audit.Collected.Sign(rd.Cluster.PrivateKey, d)}, nil
	}
	m, err := rd.authorizedTarget(q.Node)
	if err != nil {
		return nil, err
	}
	var p *audit.Page
	from := rd.Cluster.ID()
	if m == nil {
		p = rd.Recorder.ReadPage(ctx, q)
	} else {
		from = m.ID
		request := *q
		request.Format = audit.Format
		if p, err = auditProtocol.CallForUser(ctx, rd.RPC, m, request); err != nil {
			return nil, err
		}
	}
	if p.Refusal != "" {
		return nil, rpc.Refused(from, logtext.Sanitize(p.Refusal))
	}
	p.Schema = audit.Schema
	return p, nil
}

// handleAudit responds with a page of audit records, or with a refusal if the peer is not an
// operator.
func (rd *Records) handleAudit(ctx context.Context, peer envelope.Key, q *audit.Request) (*audit.Page, error) {
	if !rd.Cluster.IsPerson(peer) {
		return &audit.Page{Format: audit.Format, Refusal: "only an operator's node may request the audit records of another member"}, nil
	}
	return rd.Recorder.ReadPage(ctx, q), nil
}
