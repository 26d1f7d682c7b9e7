package diagnostics

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

var auditProtocol = rpc.Method[audit.Request, audit.Page]{
	Name: audit.Protocol, Format: audit.Format, MaxRequest: audit.MaxRequestBytes, MaxResponse: audit.MaxAnswerBytes, Bulk: true,
}

// Audit returns a page of a member's audit records. An operator's node may query any member. Other
// nodes may query only themselves. The records are not verified.
func (rd *Records) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	if !rd.Cluster.IsReady() {
		return nil, model.ErrNotReady
	}
	if q.Seal != "" {
		d, err := manifest.ParseDigest(q.Seal)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", model.ErrRequest, err)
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
		return nil, rpc.Refused(from, logs.Sanitize(p.Refusal))
	}
	p.Schema = audit.Schema
	return p, nil
}

// handleAudit responds with a page of audit records, or with a refusal if the peer is not an
// operator.
func (rd *Records) handleAudit(ctx context.Context, peer envelope.Key, q *audit.Request) (*audit.Page, error) {
	if !rd.Cluster.IsOperator(peer) {
		return &audit.Page{Format: audit.Format, Refusal: "only an operator's node may request the audit records of another member"}, nil
	}
	return rd.Recorder.ReadPage(ctx, q), nil
}
