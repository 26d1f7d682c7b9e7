package diagnostics

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/evidence"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/inspect/spool"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

const (
	// PreserveProtocol, on the bulk host, requests a piece of a member's evidence.
	PreserveProtocol         = "/starling/preserve/1"
	maxEvidenceRequestBytes  = 256
	maxEvidenceResponseBytes = spool.MaxPieceBytes + 4<<10
	// EvidenceSchema is the schema of EvidencePiece.
	EvidenceSchema = "starling.evidence/v1"
)

var evidenceProtocol = rpc.Method[EvidenceRequest, EvidencePiece]{
	Name: PreserveProtocol, Format: spool.Format, MaxRequest: maxEvidenceRequestBytes, MaxResponse: maxEvidenceResponseBytes, Bulk: true,
}

type (
	// EvidenceRequest requests a piece of a machine's evidence.
	EvidenceRequest = spool.Request
	// EvidencePiece is a part of the stream that package evidence reads.
	EvidencePiece = spool.Piece
)

// Evidence returns one part of a machine's signed evidence. The evidence consists of the machine's
// documents, history, metrics and complete logs at the time of the first request. An operator's
// node may query any member. Other nodes may query only themselves.
func (rd *Records) Evidence(ctx context.Context, q *EvidenceRequest) (*EvidencePiece, error) {
	if !rd.Cluster.IsReady() {
		return nil, model.ErrNotReady
	}
	if q.Seal != "" {
		list, err := manifest.ParseDigest(q.Seal)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", model.ErrRequest, err)
		}
		return &EvidencePiece{Schema: EvidenceSchema, Data: evidence.Collected.Sign(rd.Cluster.PrivateKey, list)}, nil
	}
	m, err := rd.authorizedTarget(q.Node)
	if err != nil {
		return nil, err
	}
	var p *EvidencePiece
	from := rd.Cluster.ID()
	if m == nil {
		p = rd.readEvidence(ctx, q)
	} else {
		from = m.ID
		request := *q
		request.Format = spool.Format
		if p, err = evidenceProtocol.CallForUser(ctx, rd.RPC, m, request); err != nil {
			return nil, err
		}
	}
	if p.Refusal != "" {
		return nil, rpc.Refused(from, logs.Sanitize(p.Refusal))
	}
	p.Schema = EvidenceSchema
	return p, nil
}

// handleEvidence responds with a piece of evidence, or with a refusal if the peer is not an
// operator.
func (rd *Records) handleEvidence(ctx context.Context, peer envelope.Key, q *EvidenceRequest) (*EvidencePiece, error) {
	if !rd.Cluster.IsOperator(peer) {
		return &EvidencePiece{Format: spool.Format, Refusal: OperatorsOnly}, nil
	}
	return rd.readEvidence(ctx, q), nil
}

func (rd *Records) readEvidence(ctx context.Context, q *EvidenceRequest) *EvidencePiece {
	id, of := q.ID, q.Of
	p, err := rd.spools.Piece(ctx, q, string(rd.Cluster.Dir), func(ctx context.Context, put func([]byte, bool) error) error {
		w := evidenceWriter{records: rd, v: rd.Cluster.View(), Writer: evidence.NewWriter(put)}
		w.writeAll(ctx, id, of)
		return w.Close(rd.Cluster.PrivateKey)
	})
	if err != nil {
		return &EvidencePiece{Format: spool.Format, Refusal: logs.Sanitize(err.Error())}
	}
	return p
}
