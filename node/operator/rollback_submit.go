package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// rollbackProposalTimeout is how long a rollback waits for the voters before it proceeds without them.
// They may have been switched off too recently for the status to show it.
const rollbackProposalTimeout = 10 * time.Second

// supportsDirectRollback reports whether the local node's build supports rollbacks without a quorum.
func (s Swarm) supportsDirectRollback() bool {
	return s.Status.Order != nil && s.Status.Order.BuildLevel >= feature.SignedRollbacks
}

// recordsDirectRollback reports whether the voters accept a rollback by name, which is a rollout.Withdrawal.
func (s Swarm) recordsDirectRollback() bool {
	return s.supportsDirectRollback() && s.Status.Order.Level >= feature.SignedRollbacks
}

// blockNewer blocks the releases in b.newer by name, because their rollouts may belong to a history
// that a re-bootstrap has discarded.
func (v *Operator) blockNewer(ctx context.Context, b rollback) error {
	if len(b.newer) == 0 || !v.Swarm().recordsDirectRollback() || v.Status.Order.Generation == 1 {
		return nil
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return err
	}
	for _, r := range b.newer {
		d := &rollout.Withdrawal{Component: b.component, Releases: []manifest.Ref{r}, To: b.to, Rollouts: all.Started, Reason: b.intent.Reason, Settings: b.settings}
		if err := v.proposeByName(ctx, d); err != nil && !errors.Is(err, rollout.ErrReplay) { // it may be blocked already
			return err
		}
	}
	return nil
}

// proposeByName signs d and sends it to the voters.
func (v *Operator) proposeByName(ctx context.Context, d *rollout.Withdrawal) error {
	sealed, err := v.signRollback(d)
	if err == nil {
		_, err = v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindWithdraw, Withdrawal: sealed})
	}
	return err
}

// proposeRollback sends the rollback b to the voters, as the signed intent unless b.byName is set.
func (v *Operator) proposeRollback(ctx context.Context, b rollback, intent []byte) error {
	if !b.byName || !v.Swarm().recordsDirectRollback() {
		return v.proposeIntent(ctx, intent)
	}
	d, err := v.describeRollback(ctx, b)
	if err != nil {
		return err
	}
	d.Reason, d.Intent = b.intent.Reason, intent
	if err = v.proposeByName(ctx, d); err != nil && api.ProblemOf(err).Code == api.Refused {
		_, err = v.sendToMembers(ctx, d) // voters that still wait for a rollout.Carry record it later
	}
	return err
}

// submitRollback sends the intent to the voters. If they cannot decide, it sends b to all members
// instead, and returns the members that have received it.
func (v *Operator) submitRollback(ctx context.Context, b rollback) (out *node.RollbackDelivery, err error) {
	in := b.intent
	if !v.Swarm().supportsDirectRollback() {
		return nil, v.Submit(ctx, in)
	}
	err = v.signIntent(in, func(intent []byte) error {
		if v.Status.Quorum.OK {
			short, cancel := context.WithTimeout(ctx, rollbackProposalTimeout)
			defer cancel()
			err := v.proposeRollback(short, b, intent)
			if err == nil || ctx.Err() != nil || short.Err() == nil && !isUndecided(err) {
				return err
			}
		}
		d, err := v.describeRollback(ctx, b)
		if err == nil {
			d.Reason, d.Intent = in.Reason, intent // the same intent, so that the voters apply it only once
			out, err = v.sendToMembers(ctx, d)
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

// describeRollback checks a rollback as the voters would, and returns its document.
func (v *Operator) describeRollback(ctx context.Context, b rollback) (*rollout.Withdrawal, error) {
	if err := v.checkTarget(ctx, b); err != nil {
		return nil, err
	}
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	d := &rollout.Withdrawal{Component: b.component, Releases: []manifest.Ref{b.from}, To: b.to, Rollouts: all.Started, Settings: b.settings}
	seen := map[manifest.Digest]bool{b.from.Digest: true}
	for _, r := range all.Rollouts { // newest first
		l, listed := v.Trust.ReleaseByDigest(r.Release.Digest)
		abandoned := r.StatusValue() == order.Superseded || r.StatusValue() == order.Expired
		if listed && !seen[l.Ref.Digest] && r.Component == b.component && l.Ref.Counter > b.to.Counter && (abandoned || b.partial) &&
			!v.Swarm().isBlocked(l.Ref.Digest) && len(d.Releases) < rollout.MaxWithdrawn {
			d.Releases = append(d.Releases, l.Ref)
		}
		seen[r.Release.Digest] = true
	}
	for _, r := range b.newer {
		if !d.Lists(r.Digest) && len(d.Releases) < rollout.MaxWithdrawn {
			d.Releases = append(d.Releases, r)
		}
	}
	return d, nil
}

// checkNotRefused returns an error if a rollback would activate a release that only the local node blocks.
// The voters would accept it, because the block belongs to a history that they have not seen.
func (v *Operator) checkNotRefused(ctx context.Context, b rollback) error {
	if b.to == v.Swarm().Active(b.component) || v.Swarm().isBlocked(b.to.Digest) {
		return nil
	}
	all, err := v.Client.Releases(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all.Releases, func(r node.ReleaseView) bool { return r.Digest == b.to.Digest && r.Quarantined }) {
		next := fmt.Sprintf("choose an earlier release from starling release ls, and run: starling rollback --to %s/VERSION", b.component)
		return problem(api.Refused, next, "cannot roll back %s to %s: that release was rolled back while the operators were apart", b.component, b.to.Version)
	}
	return nil
}

// warnDiscardedRollback warns if the target of b was itself rolled back, although that rollback has blocked nothing.
func (v *Operator) warnDiscardedRollback(b rollback) {
	if slices.ContainsFunc(v.Status.Discarded, func(d node.DiscardedDecision) bool {
		return d.Kind == string(verified.OutdatedRollback) && d.Release.Ref().Digest == b.to.Digest
	}) {
		v.warn("an operator has also rolled back %s %s, but that rollback was discarded; if %[2]s is faulty too, choose an earlier release with: starling rollback --to %[1]s/VERSION", b.component, b.to.Version)
	}
}

// checkTarget returns an error if robots would refuse the target of a rollback.
func (v *Operator) checkTarget(ctx context.Context, b rollback) error {
	refuse := func(format string, args ...any) error {
		return problem(api.Refused, "starling release ls", "cannot roll back %s to %s: %s", b.component, b.to.Version, fmt.Sprintf(format, args...))
	}
	c := v.Swarm().componentNamed(b.component)
	if c.Name == "" {
		return refuse("the swarm has no such component")
	}
	open := v.Swarm().OpenRollout(b.component)
	switch active := c.Active.Ref(); {
	case b.from.Digest == b.to.Digest:
		return refuse("robots already run that release")
	case open != nil && (open.Release.Digest != b.from.Digest || b.to != active):
		return refuse("rollout %d has not completed, so it can only roll back to %s; roll it back first", open.ID, cmp.Or(active.Version, "no release"))
	case b.to == active:
		return nil
	case b.from.Digest != active.Digest:
		return refuse("%s is not the active release; roll it back without --to first", b.from.Version)
	}
	ctx, cancel := context.WithTimeout(ctx, dependentTimeout)
	defer cancel()
	var fallbacks []manifest.Ref
	if b.to != c.Previous.Ref() {
		rel, _, err := v.FetchRelease(ctx, b.from)
		if err != nil {
			return fmt.Errorf("read the fallback releases of %s: %w", b.from.Version, err)
		}
		fallbacks = rel.Fallbacks
	}
	switch rollout.CheckRollbackTarget(&order.Component{Previous: c.Previous.Ref(), Floor: c.Floor}, b.to, fallbacks, v.Swarm().isBlocked(b.to.Digest)) {
	case rollout.TargetMissing, rollout.TargetUnlisted:
		return refuse("%s does not list it as a fallback release", b.from.Version)
	case rollout.TargetBelowFloor:
		return refuse("it is below the security floor (the lowest allowed release counter is %d)", c.Floor)
	case rollout.TargetBlocked:
		return refuse("it is blocked")
	}
	rel, _, err := v.FetchRelease(ctx, b.to)
	if err != nil {
		v.warn("cannot check the dependencies of %s: %s", b.to.Version, api.ProblemOf(err).Reason)
		return nil
	}
	for _, n := range rel.Needs {
		if v.Swarm().Active(n.Component).Counter < n.Counter {
			return refuse("it needs a newer release of %s than the active one", n.Component)
		}
	}
	return nil
}

func (v *Operator) signRollback(d *rollout.Withdrawal) ([]byte, error) {
	key, err := v.signer()
	if err != nil {
		return nil, err
	}
	d.Format, d.Swarm = d.MinFormat(), v.Status.Swarm
	return signEnvelope(d.Seal(), key)
}

// sendToMembers signs d and sends it to all reachable members.
func (v *Operator) sendToMembers(ctx context.Context, d *rollout.Withdrawal) (*node.RollbackDelivery, error) {
	sealed, err := v.signRollback(d)
	if err != nil {
		return nil, err
	}
	return v.Client.Withdraw(ctx, sealed)
}

// hasUnrecordedRollback reports whether the voters have not recorded a rollback although they have a
// quorum. Below rollout.IntermittentLevel, that happens if its intent has become stale.
func (s Swarm) hasUnrecordedRollback() bool {
	return len(s.Status.PendingRollbacks) > 0 && s.Status.Quorum.OK && s.Status.Order.Level < feature.SignedRollbacks
}

// recordPending proposes the unrecorded rollback p again.
func (v *Operator) recordPending(ctx context.Context, p node.PendingRollback, confirm func(string) error) (*RollbackResult, error) {
	if err := confirm(fmt.Sprintf("Record the rollback of %s %s?", p.Release.Component, p.Release.Version)); err != nil {
		return nil, err
	}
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

// reinstate cancels the direct rollbacks of a release before a rollout that overrides its block. Robots
// that were switched off may still hold one.
func (v *Operator) reinstate(ctx context.Context, p *rollout.Plan) error {
	if !p.DespiteQuarantine || !v.Swarm().supportsDirectRollback() {
		return nil
	}
	if slices.ContainsFunc(v.Status.PendingRollbacks, func(r node.PendingRollback) bool { return r.Release.Component == p.Component }) {
		return problem(api.Refused, "wait until starling status no longer warns about it, then run the command again", "the voters have not recorded the last rollback of %s yet", p.Component)
	}
	all, err := v.Client.Rollouts(ctx)
	if err == nil {
		_, err = v.sendToMembers(ctx, &rollout.Withdrawal{Component: p.Component, Releases: []manifest.Ref{p.Release}, Rollouts: all.Started + 1, Reinstate: true})
	}
	return err
}
