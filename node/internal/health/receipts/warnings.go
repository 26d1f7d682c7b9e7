package receipts

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

const (
	// warningsProtocol is refused by older builds. The request is empty.
	warningsProtocol = "/starling/warnings/1"
	// maxWarnings limits a response; the least severe warnings are omitted. Longer texts are shortened.
	maxWarnings      = 12
	maxWarningText   = 500
	maxWarningsBytes = maxWarnings * (2*maxWarningText + 128)
)

type warningList struct {
	Format   uint      `cbor:"0,keyasint"`
	Warnings []warning `cbor:"1,keyasint,omitempty"`
}

type warning struct {
	_                struct{} `cbor:",toarray"`
	Code, Text, Next string
}

// handleWarnings responds with this node's warnings. Their texts may quote its configuration, so a base
// station receives only the codes.
func (x *Exchange) handleWarnings(_ context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
	if m := x.Cluster.View().Member(peer); m == nil || m.Role == member.Robot {
		return nil, fmt.Errorf("%w: only operators' nodes and base stations may read a member's warnings", model.ErrStranger)
	}
	all, l := x.OwnWarnings(), warningList{Format: format}
	for _, w := range all[:min(len(all), maxWarnings)] {
		if !x.Cluster.IsOperator(peer) {
			w.Text, w.Next = "", ""
		}
		l.Warnings = append(l.Warnings, warning{Code: w.Code, Text: human.OneLine(w.Text, maxWarningText), Next: human.OneLine(w.Next, maxWarningText)})
	}
	return canonical.Encode(&l), nil
}

// Warnings implements Peers.
func (x *Exchange) Warnings(ctx context.Context, id member.ID) (out []model.Warning, err error) {
	m := x.Cluster.View().Roster.ByID(id)
	if m == nil {
		return nil, fmt.Errorf("%w: %q", model.ErrNoMember, id)
	}
	var l warningList
	data, err := x.RPC.Call(ctx, m.Key, warningsProtocol, nil, maxWarningsBytes)
	if err == nil {
		err = canonical.DecodeFormat(data, maxWarningsBytes, "warnings", format, &l)
	}
	if err != nil {
		return nil, fmt.Errorf("request warnings from %s: %w", id, err)
	}
	for _, w := range l.Warnings[:min(len(l.Warnings), maxWarnings)] {
		out = append(out, model.Warning{Code: w.Code, Text: w.Text, Next: w.Next})
	}
	return out, nil
}
