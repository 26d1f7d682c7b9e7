package admin

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// StateFormat is the format of a Handover with State, and of a Succession with Carry.
const StateFormat = 2

// handoverState is the content of Handover.State. The operator signs the result, and the node may be
// any robot, so every part has a proof.
type handoverState struct {
	// Certified is the state that the order's certificate covers. An operator's node sets Signed
	// instead: its best copy, as a rollout.Carry for no genesis.
	Certified []byte `cbor:"0,keyasint"`
	Signed    []byte `cbor:"1,keyasint"`
	// Rollbacks has the signed document and the active release of each unrecorded rollback.
	Rollbacks [][2][]byte `cbor:"2,keyasint"`
}

// HandoverWithState is like Handover, and adds the state that NewSuccession carries over.
func (ad *Service) HandoverWithState(ctx context.Context) (*model.Handover, error) {
	h, err := ad.Handover(ctx)
	if err != nil {
		return nil, err
	}
	v := ad.Cluster.View()
	if v.Order == nil {
		return h, nil
	}
	var out handoverState
	t := ad.transition(v, ad.stateToCarry(ctx, v))
	for _, w := range t.rollbacks {
		out.Rollbacks = append(out.Rollbacks, [2][]byte{w.Sealed, w.active})
	}
	if s := t.state; s != nil && ad.Cluster.OperatorNode && ad.KeyIsValid(v) {
		out.Signed = (&rollout.Carry{Format: rollout.CarryFormat, State: s.Encode()}).Seal(v.Swarm).Sign(ad.Signer()).Encode()
	} else if s != nil {
		out.Certified = s.Encode()
	}
	h.Format, h.State = StateFormat, canonical.Encode(out)
	return h, nil
}

// transitionOf verifies h.State against v, the view of h.Documents, and applies the rollbacks to v.Order.
// It ignores the parts without a valid proof, because they must not prevent a key rotation.
func transitionOf(h *model.Handover, v *verified.View) transition {
	t := transition{from: v, endRollouts: true}
	var in handoverState
	if v.Order == nil || canonical.Decode(h.State, model.MaxPublicationBytes, &in) != nil {
		return t
	}
	var state []byte
	if c, err := rollout.OpenCarry(in.Signed, v.Swarm, v.Roles().Genesis); err == nil && c.Genesis.IsZero() {
		state = c.State
	} else if cert := v.Proven.Certificate; cert != nil && cert.Statement.State == manifest.Sum(in.Certified) {
		state = in.Certified
	}
	if s, err := rollout.DecodeState(state); err == nil {
		t.state = s.Follow(v.Order)
	}
	certified := v.Order
	for _, r := range in.Rollbacks {
		if w, err := rollout.OpenWithdrawal(r[0], v.Swarm, v.Roles().Plan); err == nil && !w.Reinstate && !w.Settled(certified) {
			t.rollbacks, v.Order = append(t.rollbacks, unrecorded{verified.SignedRollback{Withdrawal: w}, r[1]}), w.Amend(v.Order, r[1])
		}
	}
	return t
}
