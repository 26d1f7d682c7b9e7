package node

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/logs"
	"github.com/starling-swarm/starling/node/internal/recorder"
)

// silentReports is how many of a robot's reports in a row must fail to come for the audit to call it silent.
const silentReports = 4

func newRecorder(n *Node) *recorder.Recorder {
	return recorder.New(recorder.Config{
		Dir: n.dir.Path("audit"), Key: n.priv, View: n.keeper.View, Docs: n.docs, Want: n.want, Image: n.cache.At,
		Batch: n.time.retry, Silence: silentReports * max(n.time.report, n.time.rest), Log: n.log,
	})
}

// Audit returns a page of what a member has recorded. An operator's node may ask any member, others only
// themselves. Nothing in it is verified.
func (n *Node) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	if !n.taking() {
		return nil, ErrNotReady
	}
	if q.Seal != "" {
		d, err := manifest.ParseDigest(q.Seal)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrRequest, err)
		}
		return &audit.Page{Schema: audit.Schema, Signature: audit.Collected.Sign(n.priv, d)}, nil
	}
	m, err := n.confidant(q.Node)
	if err != nil {
		return nil, err
	}
	p, from := &audit.Page{}, n.id()
	if m == nil {
		p = n.audit.Answer(ctx, q)
	} else {
		from = m.ID
		ask := *q
		ask.Format = audit.Format
		data, err := n.confide(ctx, m, audit.Protocol, canonical.Encode(ask), audit.MaxAnswerBytes)
		if err != nil {
			return nil, err
		}
		if err := canonical.DecodeFormat(data, audit.MaxAnswerBytes, "audit", audit.Format, p); err != nil {
			return nil, fmt.Errorf("%s has sent something else than its audit: %s", from, logs.Clean(err.Error()))
		}
	}
	if p.Refusal != "" {
		return nil, fmt.Errorf("%w: %s says: %s", ErrRequest, from, logs.Clean(p.Refusal))
	}
	p.Schema = audit.Schema
	return p, nil
}

// answerAudit answers an operator's node.
func (n *Node) answerAudit(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if !n.isOperator(peer) {
		return canonical.Encode(audit.Page{Format: audit.Format, Refusal: "only an operator's node may ask another machine for its audit"}), nil
	}
	var q audit.Request
	if err := canonical.DecodeFormat(request, audit.MaxRequestBytes, "audit", audit.Format, &q); err != nil {
		return nil, err
	}
	return canonical.Encode(n.audit.Answer(ctx, &q)), nil
}
