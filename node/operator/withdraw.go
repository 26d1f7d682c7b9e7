package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// rollbackProposalTimeout is how long a rollback waits for the voters before it proceeds without them.
// They may have been switched off too recently for the status to show it.
const rollbackProposalTimeout = 10 * time.Second

// hasWithdrawals reports whether the local node's build supports rollbacks without a quorum.
func (v *Operator) hasWithdrawals() bool {
	return v.Status.Order != nil && v.Status.Order.BuildLevel >= feature.Withdrawals
}

// recordsWithdrawals reports whether the voters accept a rollout.Withdrawal.
func (v *Operator) recordsWithdrawals() bool {
	return v.hasWithdrawals() && v.Status.Order.Level >= feature.Withdrawals
}

// blockNewer blocks the releases in w.newer by name, because their rollouts may belong to a history
// that a re-bootstrap has discarded.
func (v *Operator) blockNewer(ctx context.Context, w withdrawal, reason string) error {
	if len(w.newer) == 0 || !v.recordsWithdrawals() || v.Status.Order.Generation == 1 {
		return nil
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return err
	}
	for _, r := range w.newer {
		d := &rollout.Withdrawal{Component: w.component, Releases: []manifest.Ref{r}, To: w.to, Rollouts: all.Started, Reason: reason, Settings: w.settings}
		if err := v.proposeWithdrawal(ctx, d); err != nil && !errors.Is(err, rollout.ErrReplay) { // it may be blocked already
			return err
		}
	}
	return nil
}

// proposeWithdrawal signs d and sends it to the voters.
func (v *Operator) proposeWithdrawal(ctx context.Context, d *rollout.Withdrawal) error {
	sealed, err := v.signWithdrawal(d)
	if err == nil {
		_, err = v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindWithdraw, Withdrawal: sealed})
	}
	return err
}

// proposeRollback sends the rollback w to the voters, as the signed intent unless w.byName is set.
func (v *Operator) proposeRollback(ctx context.Context, w withdrawal, intent []byte, reason string) error {
	if !w.byName || !v.recordsWithdrawals() {
		_, err := v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: intent})
		return err
	}
	d, err := v.describeWithdrawal(ctx, w)
	if err != nil {
		return err
	}
	d.Reason, d.Intent = reason, intent
	if err = v.proposeWithdrawal(ctx, d); err != nil && api.ProblemOf(err).Code == api.Refused {
		_, err = v.sendWithdrawal(ctx, d) // voters that still wait for a rollout.Carry record it later
	}
	return err
}

// submitRollback sends the intent to the voters. If they cannot decide, it sends w to all members
// instead, and returns the members that have received it.
func (v *Operator) submitRollback(ctx context.Context, in rollout.Intent, w withdrawal) (out *node.RollbackDelivery, err error) {
	if !v.hasWithdrawals() {
		return nil, v.Submit(ctx, in)
	}
	if err := checkReason(in.Reason, rollout.MaxIntentReason); err != nil {
		return nil, err
	}
	in.Swarm, in.Format = v.Status.Swarm, rollout.IntentFormat
	err = v.signWithCounter("intent", func(counter uint64) *envelope.Envelope {
		in.Counter = counter
		return in.Seal()
	}, func(intent []byte) error {
		if v.Status.Quorum.OK {
			short, cancel := context.WithTimeout(ctx, rollbackProposalTimeout)
			defer cancel()
			err := v.proposeRollback(short, w, intent, in.Reason)
			if err == nil || ctx.Err() != nil || short.Err() == nil && !isUndecided(err) {
				return err
			}
		}
		d, err := v.describeWithdrawal(ctx, w)
		if err == nil {
			d.Reason, d.Intent = in.Reason, intent // the same intent, so that the voters apply it only once
			out, err = v.sendWithdrawal(ctx, d)
		}
		return err
	})
	return out, err
}

// isUndecided reports whether err means that the voters have not responded.
func isUndecided(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && (p.Code == api.NoQuorum || p.Code == api.TimedOut)
}

// describeWithdrawal checks a rollback as the voters would, and returns its document.
func (v *Operator) describeWithdrawal(ctx context.Context, w withdrawal) (*rollout.Withdrawal, error) {
	if err := v.checkTarget(ctx, w); err != nil {
		return nil, err
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	d := &rollout.Withdrawal{Component: w.component, Releases: []manifest.Ref{w.from}, To: w.to, Rollouts: all.Started, Settings: w.settings}
	seen := map[manifest.Digest]bool{w.from.Digest: true}
	for _, r := range all.Rollouts { // newest first
		l, listed := v.Trust.ReleaseByDigest(r.Release.Digest)
		abandoned := r.StatusValue() == order.Superseded || r.StatusValue() == order.Expired
		if listed && !seen[l.Ref.Digest] && r.Component == w.component && l.Ref.Counter > w.to.Counter && (abandoned || w.partial) &&
			!v.isBlocked(l.Ref.Digest) && len(d.Releases) < rollout.MaxWithdrawn {
			d.Releases = append(d.Releases, l.Ref)
		}
		seen[r.Release.Digest] = true
	}
	for _, r := range w.newer {
		if !d.Lists(r.Digest) && len(d.Releases) < rollout.MaxWithdrawn {
			d.Releases = append(d.Releases, r)
		}
	}
	return d, nil
}

func (v *Operator) isBlocked(release manifest.Digest) bool {
	return slices.ContainsFunc(v.Status.Quarantine, func(q node.ReleaseName) bool { return q.Digest == release })
}

// checkTarget returns an error if robots would refuse the target of a rollback.
func (v *Operator) checkTarget(ctx context.Context, w withdrawal) error {
	refuse := func(format string, args ...any) error {
		return problem(api.Refused, "starling release ls", "cannot roll back %s to %s: %s", w.component, w.to.Version, fmt.Sprintf(format, args...))
	}
	i := slices.IndexFunc(v.Status.Components, func(c node.SwarmComponent) bool { return c.Name == w.component })
	if i < 0 {
		return refuse("the swarm has no such component")
	}
	c := v.Status.Components[i]
	open := v.Swarm().OpenRollout(w.component)
	switch active := c.Active.Ref(); {
	case w.from.Digest == w.to.Digest:
		return refuse("robots already run that release")
	case open != nil && (open.Release.Digest != w.from.Digest || w.to != active):
		return refuse("rollout %d has not completed, so it can only roll back to %s; roll it back first", open.ID, cmp.Or(active.Version, "no release"))
	case w.to == active:
		return nil
	case w.from.Digest != active.Digest:
		return refuse("%s is not the active release; roll it back without --to first", w.from.Version)
	}
	ctx, cancel := context.WithTimeout(ctx, dependentTimeout)
	defer cancel()
	var fallbacks []manifest.Ref
	if w.to != c.Previous.Ref() {
		rel, _, err := v.FetchRelease(ctx, w.from)
		if err != nil {
			return fmt.Errorf("read the fallback releases of %s: %w", w.from.Version, err)
		}
		fallbacks = rel.Fallbacks
	}
	switch rollout.CheckRollbackTarget(&order.Component{Previous: c.Previous.Ref(), Floor: c.Floor}, w.to, fallbacks, v.isBlocked(w.to.Digest)) {
	case rollout.TargetMissing, rollout.TargetUnlisted:
		return refuse("%s does not list it as a fallback release", w.from.Version)
	case rollout.TargetBelowFloor:
		return refuse("it is below the security floor (the lowest allowed release counter is %d)", c.Floor)
	case rollout.TargetBlocked:
		return refuse("it is blocked")
	}
	rel, _, err := v.FetchRelease(ctx, w.to)
	if err != nil {
		v.notify("warning: cannot check the dependencies of %s: %s", w.to.Version, api.ProblemOf(err).Reason)
		return nil
	}
	for _, n := range rel.Needs {
		if v.Swarm().Active(n.Component).Counter < n.Counter {
			return refuse("it needs a newer release of %s than the active one", n.Component)
		}
	}
	return nil
}

func (v *Operator) signWithdrawal(d *rollout.Withdrawal) ([]byte, error) {
	key, err := v.signer()
	if err != nil {
		return nil, err
	}
	d.Format, d.Swarm = d.MinFormat(), v.Status.Swarm
	return signEnvelope(d.Seal(), key)
}

// sendWithdrawal signs d and sends it to all reachable members.
func (v *Operator) sendWithdrawal(ctx context.Context, d *rollout.Withdrawal) (*node.RollbackDelivery, error) {
	sealed, err := v.signWithdrawal(d)
	if err != nil {
		return nil, err
	}
	return v.Client.Withdraw(ctx, sealed)
}

// recordPending proposes a rollback again that the voters have not recorded although they have a
// quorum. Below rollout.IntermittentLevel, that happens if its intent has become stale.
func (v *Operator) recordPending(ctx context.Context, p node.PendingRollback) (*RollbackResult, error) {
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	in := rollout.Intent{Verb: rollout.VerbRollback, Rollout: all.Started, To: p.To.Ref(), Reason: legacy.OperatorText(p.Reason)}
	if i := slices.IndexFunc(all.Rollouts, func(r node.RolloutView) bool { return r.Release.Digest == p.Release.Digest }); i >= 0 && v.Status.Rollout != nil {
		in.Rollout = all.Rollouts[i].ID
	}
	if err = v.Submit(ctx, in); err != nil && api.ProblemOf(err).Code == api.Refused && in.Rollout != all.Started {
		in.Rollout = all.Started // the release's rollout has ended, and the voters have dropped it
		err = v.Submit(ctx, in)
	}
	return &RollbackResult{Component: p.Release.Component, From: p.Release.Ref(), To: p.To.Ref()}, err
}

// reinstate cancels the withdrawals of a release before a rollout that overrides its block. Robots that
// were switched off may still hold one.
func (v *Operator) reinstate(ctx context.Context, p *rollout.Plan) error {
	if !p.DespiteQuarantine || !v.hasWithdrawals() {
		return nil
	}
	if slices.ContainsFunc(v.Status.PendingRollbacks, func(r node.PendingRollback) bool { return r.Release.Component == p.Component }) {
		return problem(api.Refused, "wait until starling status no longer warns about it, then run the command again", "the voters have not recorded the last rollback of %s yet", p.Component)
	}
	all, err := v.Client.Rollouts(ctx)
	if err == nil {
		_, err = v.sendWithdrawal(ctx, &rollout.Withdrawal{Component: p.Component, Releases: []manifest.Ref{p.Release}, Rollouts: all.Started + 1, Reinstate: true})
	}
	return err
}
