package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
)

// A transition describes what the next generation keeps. Every command that re-bootstraps a swarm
// signs its genesis through a transition.
type transition struct {
	// from has the order with the effect of the rollbacks, and the next generation's trust metadata.
	from      *verified.View
	state     *rollout.State // as of the certified order; nil if it is not available
	rollbacks []unrecorded
	// endRollouts ends the open rollouts. stolen also resets the values that a thief may have signed.
	endRollouts, stolen bool
}

// An unrecorded is a rollback that the voters have not recorded.
type unrecorded struct {
	verified.SignedRollback
	active []byte // see rollout.Withdrawal.Amend
}

// A generation holds the signed documents that start a generation.
type generation struct {
	genesis []byte
	carry   []byte // a rollout.Carry, or nil
	// plan belongs to the rollout that the genesis shows. Robots that catch up need it with a valid signature.
	plan    []byte
	dropped []string // describes what was not kept, apart from open rollouts
}

// seal completes the genesis g, which is based on t.from.NextGenesis, and signs all documents. The
// unrecorded rollbacks become part of them, so that they outlast the key that signed them.
func (t transition) seal(g *order.Genesis, sign func(*envelope.Envelope) []byte) (out generation, err error) {
	if t.stolen {
		resetHostileValues(&g.Order, t.from)
	}
	if s := t.nextState(g); s != nil {
		announced := *g
		announceCarry(&announced, s)
		c := &rollout.Carry{Format: rollout.CarryFormat, Genesis: announced.Seal().Digest(), State: s.Encode()}
		_, err := rollout.DecodeState(c.State)
		if err = errors.Join(err, envelope.Fits(envelope.Carry, c)); err == nil {
			*g, out.carry, out.plan = announced, sign(c.Seal(g.Order.Swarm)), sign(s.Rollout.Plan.Seal())
			out.dropped = droppedSelections(t.from, t.state, s)
		} else if !t.endRollouts { // a recovery must work with any state
			return out, fmt.Errorf("prepare the swarm state for the new voters: %w", err)
		}
	}
	if out.carry == nil && t.from.Order != nil && canCarry(t.from) {
		out.dropped = []string{"the voters' record of partial rollouts, fallback releases and the settings of releases, because no usable copy is online"}
	}
	out.genesis = sign(g.Seal())
	return out, errors.Join(g.Order.Check(), g.Roles.Check())
}

// nextState returns the state from which the generation of g continues, or nil.
func (t transition) nextState(g *order.Genesis) *rollout.State {
	s, o := t.state, &g.Order
	if s == nil || s.Rollout == nil || s.Generation >= o.Generation || s.Rollouts > o.Rollouts || s.Level != o.Level { // a hostile number was reset
		return nil
	}
	for _, w := range t.rollbacks {
		s = s.WithWithdrawal(w.SignedRollback.Withdrawal, w.active)
	}
	if t.endRollouts {
		s = s.WithoutOpenRollouts()
	}
	if t.stolen {
		s = s.Sanitized(o, func(r manifest.Ref) bool {
			l, ok := t.from.Trust.ReleaseByDigest(r.Digest)
			return ok && l.Ref.Counter == r.Counter
		})
	}
	return s
}

func droppedSelections(v *verified.View, before, after *rollout.State) (out []string) {
	for _, e := range before.Selections {
		if !slices.ContainsFunc(after.Selections, func(x rollout.Selection) bool { return x.Release == e.Release }) {
			out = append(out, fmt.Sprintf("the partial rollout of %s %s to %s", e.Component, e.Release.Version, human.JoinFirst(v.MemberNames(e.Robots), wording.MaxNamed, ", ")))
		}
	}
	return out
}

// transition returns the transition from v that continues the open rollouts of s.
func (ad *Service) transition(v *verified.View, s *rollout.State) transition {
	t, o := transition{from: v, state: s}, v.Certified()
	for _, w := range v.SignedRollbacks.Pending {
		var active []byte
		if c := o.Component(w.Component); c != nil {
			active, _ = ad.Cluster.Docs.Get(join.ReleaseDocument, c.Active.Digest) // only needed for a fallback release
		}
		t.rollbacks, o = append(t.rollbacks, unrecorded{w, active}), w.Amend(o, active)
	}
	return t
}

// enter starts the generation of g on an operator's node. The argument roster is as for writeGenesis.
func (ad *Service) enter(ctx context.Context, t transition, g *order.Genesis, roster []byte) error {
	if g.Order.Generation == 0 {
		return errCounterExhausted
	}
	if r := ad.Voter.Replica(); r != nil && g.Counters == nil {
		g.Counters = r.State().Counters
	}
	next, err := t.seal(g, func(e *envelope.Envelope) []byte { return e.Sign(ad.Signer()).Encode() })
	if err != nil {
		return err
	}
	if err := ad.carrier().store(next, g); err != nil {
		return fmt.Errorf("store the swarm state for the new voters: %w", err)
	}
	return ad.writeGenesis(ctx, g, roster)
}

// stateToCarry returns the replicated state as of v's order, or nil if it is not available.
func (ad *Service) stateToCarry(ctx context.Context, v *verified.View) *rollout.State {
	s, _ := ad.findState(ctx, v)
	return s
}

// findState is like stateToCarry. If complete is false, the state was rebuilt without its open rollouts.
func (ad *Service) findState(ctx context.Context, v *verified.View) (s *rollout.State, complete bool) {
	if !canCarry(v) {
		return nil, false
	}
	if err := ad.StateCopy.Search(ctx, v); err != nil {
		ad.Log.Info("no member has sent the swarm state; using this node's copy", "err", err)
	}
	older := ad.StateCopy.State()
	if older != nil {
		if s = older.Follow(v.Certified()); s != nil {
			return s, true
		}
	}
	s, err := ad.rebuildState(ctx, v, older)
	if err != nil {
		ad.Log.Warn("cannot rebuild the swarm state", "err", err)
		return nil, false
	}
	return s, false
}

func (ad *Service) rebuildState(ctx context.Context, v *verified.View, older *rollout.State) (*rollout.State, error) {
	ctx, cancel := context.WithTimeout(ctx, ad.Cluster.Timing.Call)
	defer cancel()
	o := v.Certified()
	p, planErr := ad.Documents.Plan(ctx, v, o.Rollout.Plan)
	rel, err := ad.Documents.Release(ctx, v, o.Rollout.Release)
	if err := errors.Join(planErr, err); err != nil {
		return nil, err
	}
	x, err := rollout.NewExtract(p, rel, v.Roster, v.RosterRef, o.Trust.Digest)
	if err != nil {
		return nil, err
	}
	return rollout.Rebuild(older, o, p, rel, x)
}

// canCarry reports whether v's generation has a state that the next one can continue from.
func canCarry(v *verified.View) bool {
	return v.Order.Level >= feature.CarriedState && v.Order.Rollout != nil && v.Alarm == ""
}

// announceCarry changes the genesis g so that its generation continues from the state s.
func announceCarry(g *order.Genesis, s *rollout.State) {
	o := s.Order()
	g.Order.Components, g.Order.Quarantine = o.Components, o.Quarantine
	shown := *o.Rollout
	shown.Open = nil // no robot switches until the new voters have the state
	g.Order.Rollout = &shown
	keepRolloutIDs(g, s.Rollouts, s.Counters)
}

// keepRolloutIDs makes the generation of g continue after rollout ID last, without skipping one.
// Commands that were signed for the old voters must then be invalidated by their counters, which are
// based on the time. An operator whose next counter is too low signs the command again.
func keepRolloutIDs(g *order.Genesis, last uint64, known []order.Counter) {
	g.Order.Rollouts, g.Counters = last, nil
	for _, k := range g.Roles.Plan.Keys {
		used := lists.First(known, func(c order.Counter) bool { return c.Key == k }).Value
		g.Counters = append(g.Counters, order.Counter{Key: k, Value: max(used, uint64(max(time.Now().UnixNano(), 0)))})
	}
	slices.SortFunc(g.Counters, func(a, b order.Counter) int { return slices.Compare(a.Key[:], b.Key[:]) })
}
