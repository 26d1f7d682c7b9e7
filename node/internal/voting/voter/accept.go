package voter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// handleProposal appends another member's decision to the Raft log, if this node is the leader. It
// accepts only decisions that carry their own signatures, and an operator's request for the next
// feature level. It refuses decisions that only the leader's controller may propose.
func (vt *Voter) handleProposal(ctx context.Context, peer envelope.Key, p *Proposal) (*Verdict, error) {
	d, err := rollout.DecodeDecision(p.Decision)
	if err != nil {
		return nil, err
	}
	a := vt.acceptProposal(ctx, peer, d)
	vt.Log.Info("proposal", "kind", d.Kind, "peer", peer.Short(), "verdict", a.Code, "reason", a.Text)
	return &a, nil
}

// handleOlderProposal is like handleProposal, for a member that reads only format 1.
func (vt *Voter) handleOlderProposal(ctx context.Context, peer envelope.Key, p *Proposal) (*Verdict, error) {
	a, err := vt.handleProposal(ctx, peer, p)
	if err == nil {
		a.Format, a.Cause, a.Counter = 1, "", 0
	}
	return a, err
}

func (vt *Voter) acceptProposal(ctx context.Context, peer envelope.Key, d *rollout.Decision) Verdict {
	verify := verifierFor(d.Kind)
	if verify == nil && d.Kind != rollout.KindLevel {
		return Verdict{Format: verdictFormat, Code: Refused, Text: fmt.Sprintf("only the leader may propose a decision of kind %s", d.Kind)}
	}
	a := Verdict{Format: verdictFormat, Code: NotLeader}
	r := vt.Replica()
	if r == nil {
		a.Text = "not a voter"
		return a
	}
	if !r.IsLeader() {
		l, ok := r.Leader()
		a.Leader, a.Known, a.Text = l.Member, ok, "not the leader"
		return a
	}
	a.Leader, a.Known = vt.Cluster.View().Self, true
	if isSuperseded(vt.Cluster.View(), r.State(), d) {
		a.Text = "the leader has not switched to the new voters yet"
		return a
	}
	if lacksTrust(vt.Cluster.View(), r.State(), d.Kind) {
		a.Text = "the leader has not received the swarm's trust metadata yet"
		return a
	}
	if v := vt.Cluster.View(); d.Kind == rollout.KindLevel { // the request has no proof; the leader adds the voters' reports
		if d, a.Code, a.Text = vt.decideLevelRequest(r.State(), peer, d.Level); d == nil {
			return a
		}
	} else if err := verify(v, d); err != nil { // verify before storing any part of it
		if vt.learnsNewTrust(ctx, peer, v) {
			a.Text = "the leader has only just received the swarm's trust metadata"
		} else {
			a.fail(Refused, err)
		}
		return a
	}
	if vt.carryWait.delays(r.State(), d.Kind, vt.Cluster.Timing.Call/2) {
		a.Code, a.Text = NotLeader, "the leader has not received the previous voters' state yet"
		return a
	}
	if d.Publish != nil {
		if err := vt.fetchPublished(ctx, r.State(), peer, d.Publish); err != nil {
			a.Text = human.Clip("the leader cannot download the documents to publish: "+err.Error(), 1<<10)
			return a
		}
		if err := vt.checkPublished(r.State(), d.Publish); errors.Is(err, consensus.ErrNotHere) {
			a.Text = human.Clip("the leader cannot check the change yet: "+err.Error(), 1<<10)
			return a
		} else if err != nil {
			a.fail(Refused, fmt.Errorf("%w: %w", consensus.ErrRefused, err))
			return a
		}
	}
	if d.Kind == rollout.KindWithdraw {
		if err := vt.addActiveRelease(ctx, r.State(), d); err != nil {
			a.Text = human.Clip("the leader cannot check the rollback target: "+err.Error(), 1<<10)
			return a
		}
	}
	if d.Start != nil { // store the documents that this voter needs to check the order
		if _, err := vt.Cluster.Docs.Put(join.ReleaseDocument, d.Start.Release); err == nil {
			_, err = vt.Cluster.Docs.Put(join.PlanDocument, d.Start.Plan)
			if err != nil {
				vt.Log.Warn("cannot store the plan", "err", err)
			}
		}
	}
	d.Time = vt.Cluster.View().Now().Unix()
	err := vt.checkProposal(r.State(), d)
	if err == nil {
		err = r.Propose(ctx, d)
	}
	var elsewhere consensus.ErrNotLeader
	switch {
	case err == nil:
		a.Code = Applied
	case errors.As(err, &elsewhere):
		a.Leader, a.Known, a.Text = elsewhere.Leader.Member, elsewhere.Leader.Server != "", err.Error()
	case errors.Is(err, rollout.ErrSeen):
		a.fail(Repeated, err)
	case errors.Is(err, consensus.ErrRefused):
		a.fail(Refused, err)
	default:
		a.Text = human.Clip(err.Error(), 1<<10)
	}
	return a
}

// learnsNewTrust pulls from a member whose proposal does not verify, and reports whether this node's trust
// metadata has changed. A key rotation needs no quorum, so the leader may be the last to receive it.
func (vt *Voter) learnsNewTrust(ctx context.Context, peer envelope.Key, before *verified.View) bool {
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2) // the proposer waits for the verdict
	defer cancel()
	if err := vt.Syncer.Pull(ctx, peer, ""); err != nil {
		vt.Log.Debug("cannot pull the swarm state from a proposer", "peer", peer.Short(), "err", err)
	}
	return vt.Cluster.View().Trust != before.Trust
}

// checkProposal makes the checks that Apply cannot make, before d enters the log. The voters would
// never sign the result of a false start, and the log cannot be undone. A final refusal wraps
// consensus.ErrRefused.
func (vt *Voter) checkProposal(s *rollout.State, d *rollout.Decision) (err error) {
	v, next := vt.Cluster.View(), s.Clone()
	switch d.Kind {
	case rollout.KindStart:
		var p *rollout.Plan
		if p, _, err = rollout.OpenPlan(d.Start.Plan, s.Swarm, s.Roles.Plan); err == nil {
			err = vt.checkStart(v, &rollout.Rollout{Plan: *p, Extract: d.Start.Extract})
		}
		if err != nil { // the error of Apply is more precise, for example for a stale plan
			err = cmp.Or(next.Apply(s.Index+1, d), err)
		}
	case rollout.KindIntent:
		if next.Apply(s.Index+1, d) != nil {
			return nil // the log decides
		}
		for _, c := range next.Components {
			if v.Withdrawn(c.Active.Digest) && !slices.Contains(s.Components, c) {
				err = fmt.Errorf("%w: the rollback would activate %s %s, which was withdrawn", rollout.ErrForbidden, c.Name, c.Active.Version)
			}
		}
	case rollout.KindWithdraw: // Apply makes this check from rollout.ApartLevel on
		if w, invalid := rollout.OpenWithdrawal(d.Withdrawal, s.Swarm, s.Roles.Plan); invalid == nil && w.Overtaken(s.Order()) {
			err = fmt.Errorf("%w: a later rollout has replaced %s", rollout.ErrStale, w.Releases[0])
		}
	}
	if err == nil || errors.Is(err, consensus.ErrNotHere) {
		return err
	}
	return fmt.Errorf("%w: %w", consensus.ErrRefused, err)
}

// fetchPublished downloads the trust metadata and the roster that a publish decision refers to from
// the member that proposed the decision. Without this download, the proposer might hold the only
// copy and go offline after the decision. No voter could then sign the order, and all later
// decisions would be blocked.
//
// If the decision is based on an earlier state, fetchPublished downloads nothing. Apply refuses
// such a decision, however often a member repeats it.
func (vt *Voter) fetchPublished(ctx context.Context, s *rollout.State, from envelope.Key, sealed []byte) error {
	w, err := decodePublish(sealed)
	if err != nil {
		return err
	}
	if w.ExpectTrust != s.Trust.Digest || w.ExpectRoster != s.Roster.Digest {
		return nil
	}
	v := vt.Cluster.View()
	for _, x := range []struct {
		kind   join.DocumentKind
		digest manifest.Digest
	}{{join.TrustDocument, w.Trust.Digest}, {join.RosterDocument, w.Roster.Digest}} {
		if x.digest == v.RosterRef.Digest || v.Trust != nil && x.digest == v.Trust.Ref().Digest {
			continue
		}
		if _, err := vt.Cluster.Docs.Get(x.kind, x.digest); err == nil {
			continue
		}
		if _, err := vt.Documents.Request(ctx, from, x.kind, x.digest); err == nil {
			continue
		}
		if _, err := vt.Documents.Get(ctx, x.kind, x.digest); err != nil { // another member may have it
			return err
		}
	}
	return nil
}

// isSuperseded reports whether s is the state of an earlier generation than the one that the decision
// is for. A leader that is also one of the next generation's voters keeps its old replica for a moment.
// The proposer must retry, because it would take that replica's verdict as final.
func isSuperseded(v *verified.View, s *rollout.State, d *rollout.Decision) bool {
	if s.Generation < v.Generation() {
		return true
	}
	if d.Kind != rollout.KindCarry {
		return false
	}
	current, err := rollout.IsCarryFor(d.Carry, v.GenesisRef)
	return err == nil && !current // a malformed Carry is refused later
}

// discardsCarry reports whether the voters refuse a rollout.Carry after a decision of kind k.
func discardsCarry(k rollout.Kind) bool {
	return k == rollout.KindStart || k == rollout.KindIntent || k == rollout.KindLevel
}

// A carryWait delays the commands that would overtake a rollout.Carry. The delay is limited, because the
// node that holds the Carry may be lost.
type carryWait struct {
	mu      sync.Mutex
	genesis manifest.Digest
	since   time.Time // of the first command in the generation of genesis
}

func (w *carryWait) delays(s *rollout.State, k rollout.Kind, limit time.Duration) bool {
	if s.Inheritance == nil || !discardsCarry(k) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.genesis != s.Inheritance.Genesis {
		w.genesis, w.since = s.Inheritance.Genesis, time.Now()
	}
	return time.Since(w.since) < limit
}

// lacksTrust reports whether a decision of kind k starts a rollout and this node cannot verify it
// yet, because the node has not received the swarm's current trust metadata. The proposer then
// retries.
func lacksTrust(v *verified.View, s *rollout.State, k rollout.Kind) bool {
	return k == rollout.KindStart && (v.Trust == nil || v.Trust.Ref().Digest != s.Trust.Digest)
}

// verifierFor returns the function that checks the signatures of a decision of kind k from another
// member. Apply checks them again. It returns nil for kinds that only the leader proposes.
func verifierFor(k rollout.Kind) func(*verified.View, *rollout.Decision) error {
	signed := func(data []byte, as envelope.Kind, scope string, by envelope.Keys) error {
		e, err := envelope.Decode(data, as)
		if err != nil {
			return err
		}
		return e.Verify(scope, by)
	}
	byOperator := func(v *verified.View, data []byte, as envelope.Kind) error {
		return signed(data, as, envelope.SwarmScope(v.Swarm), v.Roles().Plan)
	}
	switch k {
	case rollout.KindStart:
		return func(v *verified.View, d *rollout.Decision) error {
			if d.Start == nil || v.Trust == nil {
				return errors.New("the request to start a rollout is empty")
			}
			_, err := v.Trust.VerifyRelease(d.Start.Release)
			return errors.Join(err, byOperator(v, d.Start.Plan, envelope.Plan), byOperator(v, d.Start.Intent, envelope.Intent))
		}
	case rollout.KindIntent:
		return func(v *verified.View, d *rollout.Decision) error { return byOperator(v, d.Intent, envelope.Intent) }
	case rollout.KindWithdraw:
		return func(v *verified.View, d *rollout.Decision) error {
			return byOperator(v, d.Withdrawal, envelope.Withdrawal)
		}
	case rollout.KindPublish:
		return func(v *verified.View, d *rollout.Decision) error { return byOperator(v, d.Publish, envelope.Publish) }
	case rollout.KindCarry:
		return func(v *verified.View, d *rollout.Decision) error {
			return signed(d.Carry, envelope.Carry, envelope.SwarmScope(v.Swarm), v.Roles().Genesis)
		}
	case rollout.KindReport:
		return func(v *verified.View, d *rollout.Decision) error {
			return signed(d.Report, envelope.Report, envelope.TrustScope(v.Root), v.Roles().Report)
		}
	}
	return nil
}
