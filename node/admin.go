package node

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Propose brings a decision that proves itself (a start, an intent, a publish, a
// report) to the swarm, and returns once it is applied. It returns ErrProposal with
// the voters' reason if it does not hold, ErrNoQuorum if ctx ends before a leader
// was found: then it may still be applied, and proposing the same start or intent again
// tells: the refusal of what the key has said last also wraps rollout.ErrSeen.
func (n *Node) Propose(ctx context.Context, d *rollout.Decision) error {
	if !n.taking() {
		return ErrNotReady
	}
	if proofOf(d.Kind) == nil {
		return fmt.Errorf("%w: a %s is the leader's to propose", ErrRequest, d.Kind)
	}
	if d.Start != nil { // so that others find them here
		if _, err := n.docs.Put(join.ReleaseDocument, d.Start.Release); err != nil {
			return fmt.Errorf("%w: the release of the start: %w", ErrRequest, err)
		}
		if _, err := n.docs.Put(join.PlanDocument, d.Start.Plan); err != nil {
			return fmt.Errorf("%w: the plan of the start: %w", ErrRequest, err)
		}
	}
	return n.propose(ctx, d)
}

// A Revocation is what a revoke did.
type Revocation struct {
	Schema   string       `json:"schema"`
	Node     member.ID    `json:"node"`
	Epoch    uint64       `json:"epoch"` // of the roster that no longer has it
	WasVoter bool         `json:"was_voter"`
	Held     []ReportView `json:"held"` // what it was known to have: tell who must know
	Text     string       `json:"text"`
}

// Revoke takes a member out of the roster for good and changes the gossip key. Robots learn
// both with the roster; the member hears no more when the new key has gone round, see keyTurn.
func (n *Node) Revoke(ctx context.Context, id member.ID) (out *Revocation, err error) {
	err = n.settled(ctx, func() (err error) {
		out, err = n.revokeOnce(ctx, id)
		return err
	}, func(r *member.Roster) bool { return r.ByID(id) == nil })
	return out, err
}

func (n *Node) revokeOnce(ctx context.Context, id member.ID) (*Revocation, error) {
	out := &Revocation{Schema: "starling.revocation/v1", Node: id, Held: []ReportView{}}
	err := n.asOperator(ctx, func(ctx context.Context, v *verified.View) error {
		m := v.Roster.ByID(id)
		if m == nil {
			return fmt.Errorf("%w: %q", ErrNoMember, id)
		}
		if m.Index == v.Self {
			return fmt.Errorf("%w: %s is this node; revoke it from another operator's node", ErrRequest, id)
		}
		if w, err := n.NodeByID(id); err == nil {
			out.Held = append(out.Held, w.Reports...)
		}
		out.WasVoter = v.Electorate != nil && v.Electorate.Has(m.Index)
		if err := n.operator.revoke(ctx, v, m.Index); err != nil {
			return err
		}
		out.Epoch = n.keeper.View().RosterRef.Epoch
		out.Text = fmt.Sprintf("%s is revoked; the others send with a new gossip key in %s", id, verified.SpreadPulls*n.time.meta)
		if out.WasVoter {
			out.Text += "; it decides nothing any more, and another robot takes its place as soon as one that may is on; while none is, a laptop may stand in"
		}
		if len(v.GossipKeys) == gossip.MaxKeys {
			out.Text += fmt.Sprintf("; each further revocation puts that key off, and after pauses between so many, robots that are on may look dead until %s after the last: revoke the rest in one go", 2*verified.SpreadPulls*n.time.meta)
		}
		n.note(Event{Kind: "revoked", Member: string(id), Text: out.Text})
		n.exchange.Gone(m.Key)
		out.Text += n.operator.wayBack(m.Key)
		return nil
	})
	return out, err
}

// wayBack warns of an invite that a revoked machine has used, and with which it could come again under a new key.
func (o *operator) wayBack(key envelope.Key) string {
	entries, _, err := o.book.List() // a damaged one lets nobody in
	if err != nil {
		return fmt.Sprintf("; whether its invite still counts is not known: %v", err)
	}
	for _, e := range entries {
		if slices.Contains(e.Used, key) && e.Refusal(time.Now()) == join.None {
			return fmt.Sprintf("; the invite that it came with still lets machines in, so if it is in wrong hands: starling invite rm %s", e.Invite.ID)
		}
	}
	return ""
}

// revoke signs a roster without the member and with a new gossip key. The key
// before stays known for those who have not heard.
func (o *operator) revoke(ctx context.Context, v *verified.View, i member.Index) error {
	key := make([]byte, gossip.KeyBytes)
	if _, err := rand.Read(key); err != nil {
		return fmt.Errorf("make the gossip key: %w", err)
	}
	next := nextRoster(v.Roster)
	next.Members[i].Revoked = true
	// In the same roster: a laptop that is lost between two would pass for a backup, and its heir would leave it in.
	if me := next.At(v.Self); isSpare(me) {
		me.Labels = maps.Clone(me.Labels)
		delete(me.Labels, SpareLabel)
	}
	next.GossipKey, next.GossipProof = max(v.GossipKey, v.Roster.GossipKey)+1, manifest.Sum(key) // the roster's may be lost with who made it
	if next.Epoch, next.Previous = v.RosterRef.Epoch+1, v.RosterRef.Digest; next.Epoch == 0 || next.GossipKey == 0 {
		return errLastNumber
	}
	if err := next.Check(); err != nil {
		return err
	}
	if err := envelope.Fits(envelope.Roster, next); err != nil {
		return err
	}
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), next).Sign(o.signer())
	keys := append([][]byte{key}, v.GossipKeys[:min(len(v.GossipKeys), 1)]...)
	if err := o.n.keeper.OfferOwn(ctx, &join.MetaReply{Format: join.MetaFormat, Roster: e.Encode(), GossipKeys: keys, GossipKey: next.GossipKey}); err != nil {
		return err
	}
	return o.kept(e)
}

// Begin starts generation 1 with this many voters, fewer than the usual four: the
// robots that may vote and are on, and this operator's node if one is missing.
func (n *Node) Begin(ctx context.Context, voters int) error {
	n.hearFounders(ctx, voters)
	return n.asOperator(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order != nil:
			return fmt.Errorf("%w: the swarm has started already, so there is nothing to begin; only when too many deciding robots are gone for good it starts anew: starling recover", ErrRequest)
		case voters < 1 || voters > order.MaxVoters:
			return fmt.Errorf("%w: %d deciding robots: want 1 to %d", ErrRequest, voters, order.MaxVoters)
		}
		seats, err := n.seats(v, voters)
		if err != nil {
			return err
		}
		return n.operator.genesis(ctx, v, seats, "by the operator")
	})
}

// hearFounders waits until gossip has heard of as many robots as are wanted, or of
// all that there are: one that has just joined takes a moment. After the time of a
// call, or when ctx ends, who is there must do.
func (n *Node) hearFounders(ctx context.Context, want int) {
	over := time.NewTimer(n.time.call)
	defer over.Stop()
	again := time.NewTicker(n.time.retry)
	defer again.Stop()
	for {
		v := n.view()
		if v == nil || v.Roster == nil || v.Order != nil {
			return
		}
		may := 0
		for _, m := range v.Roster.Members {
			if mayVote(&m) {
				may++
			}
		}
		if len(founders(v, n.heardOf(), want)) >= min(want, may) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-over.C:
			return
		case <-again.C:
		}
	}
}

// Gate is how the interlock of a component stands; an empty name is the only one.
func (n *Node) Gate(component string) (*GateView, error) {
	r, err := n.component(component)
	if err != nil {
		return nil, err
	}
	g := viewGate(r.Gate().State())
	g.Schema, g.Component = GateSchema, r.Name()
	return &g, nil
}

// A GateRequest is an application's word on its gate.
type GateRequest struct {
	Component string  `json:"component"`
	Action    string  `json:"action"` // "permit", "hold" or "release"
	Owner     string  `json:"owner"`
	Seconds   float64 `json:"seconds"` // how long a permit or hold counts
	Reason    string  `json:"reason"`
}

// SetGate carries it out and returns how the gate stands. Errors wrap
// install.ErrGateMode, install.ErrLease or ErrRequest.
func (n *Node) SetGate(q GateRequest) (*GateView, error) {
	r, err := n.component(q.Component)
	if err != nil {
		return nil, err
	}
	ttl := time.Duration(q.Seconds * float64(time.Second))
	switch q.Action {
	case "permit":
		err = r.Gate().Grant(q.Owner, ttl)
	case "hold":
		err = r.Gate().Hold(q.Owner, ttl, q.Reason)
	case "release":
		err = r.Gate().Release(q.Owner)
	default:
		err = fmt.Errorf(`%w: action %q: want "permit", "hold" or "release"`, ErrRequest, q.Action)
	}
	if err != nil {
		return nil, err
	}
	return n.Gate(q.Component)
}

// Rollback sends this robot's component back one step, by hand: it needs no key, no swarm
// and no network. It returns how the component stands when the machine has heard it, or
// ErrNotReady while the robot belongs to no swarm: then nothing is installed.
func (n *Node) Rollback(ctx context.Context, component, reason string) (*ComponentView, error) {
	r, err := n.component(component)
	if err != nil {
		return nil, err
	}
	select {
	case <-r.Taking():
	default:
		return nil, ErrNotReady
	}
	if !slices.Contains(n.shown(), r) {
		return nil, fmt.Errorf("%w: starlingd is the one that was installed, and has nothing to go back to", ErrRequest)
	}
	if reason == "" {
		reason = "rolled back by hand"
	}
	s, v := r.Status(), n.view()
	if rests := s.Phase == member.Committed || s.Phase == member.Reverted; rests && !s.Before.IsZero() && v != nil && v.Order != nil && v.Order.Quarantined(s.Before.Digest) {
		return nil, fmt.Errorf("what ran before, %s %s, %w", r.Name(), s.Before.Version, ErrBlocked)
	}
	if err := r.Act(ctx, update.Back{Reason: text.Clip(reason, member.MaxReason), ByHand: true}); err != nil {
		return nil, err
	}
	n.note(Event{Kind: "rollback", Member: string(n.id()), Component: r.Name(), Text: r.Name() + ": " + reason})
	for _, c := range n.here() {
		if c.Name == r.Name() {
			return &c, nil
		}
	}
	return nil, ErrNotReady
}

func parseDigest(s string) (manifest.Digest, error) {
	d, err := manifest.ParseDigest(s)
	if err != nil {
		return d, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return d, nil
}
