package diagnostics

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/model"
)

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
	p, from := &audit.Page{}, rd.Cluster.ID()
	if m == nil {
		p = rd.Recorder.ReadPage(ctx, q)
	} else {
		from = m.ID
		request := *q
		request.Format = audit.Format
		data, err := rd.RPC.CallBulk(ctx, m, audit.Protocol, canonical.Encode(request), audit.MaxAnswerBytes)
		if err != nil {
			return nil, err
		}
		if err := canonical.DecodeFormat(data, audit.MaxAnswerBytes, "audit", audit.Format, p); err != nil {
			return nil, fmt.Errorf("%s sent invalid audit records: %s", from, logs.Sanitize(err.Error()))
		}
	}
	if p.Refusal != "" {
		return nil, fmt.Errorf("%w: %s refused: %s", model.ErrRequest, from, logs.Sanitize(p.Refusal))
	}
	p.Schema = audit.Schema
	return p, nil
}

// handleAudit responds with a page of audit records, or with a refusal if the peer is not an
// operator.
func (rd *Records) handleAudit(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if !rd.Cluster.IsOperator(peer) {
		return canonical.Encode(audit.Page{Format: audit.Format, Refusal: "only an operator's node may request the audit records of another member"}), nil
	}
	var q audit.Request
	if err := canonical.DecodeFormat(request, audit.MaxRequestBytes, "audit", audit.Format, &q); err != nil {
		return nil, err
	}
	return canonical.Encode(rd.Recorder.ReadPage(ctx, &q)), nil
}
