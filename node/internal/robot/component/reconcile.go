package component

import (
	"cmp"
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// reconcile sends the component's desired state to the state machine whenever that state may have
// changed. It derives the state from the swarm's newest decided state (the order).
func (r *Runner) reconcile(ctx context.Context) error {
	good := r.loadKnownGood()
	for {
		v := r.node.Swarm.View()
		e, err := r.desired(ctx, v)
		good = r.refreshKnownGood(good)
		e, valid := r.withWindow(v, e)
		retry := time.NewTimer(cmp.Or(valid, time.Hour))
		if err != nil {
			r.log.Debug("cannot determine the target release yet", "err", err)
			retry.Reset(r.env.RetryDelay)
		} else if e != nil {
			select {
			case r.events <- r.markKnownGood(good, e):
			case <-ctx.Done():
			}
		}
		select {
		case <-ctx.Done():
			retry.Stop()
			return nil
		case <-v.Superseded:
		case <-r.reconcileNow:
		case <-retry.C:
		}
		retry.Stop()
	}
}

// desired returns the event that passes the component's desired state, according to v, to the state
// machine. It may have to wait for documents to be fetched. A freeze of updates takes effect at
// once, and cancels that wait.
func (r *Runner) desired(ctx context.Context, v *verified.View) (update.Event, error) {
	if v.Frozen() && !r.MustRollBack(v) {
		return r.desiredWhileFrozen(v), nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // exits when this call returns
		for w := v; !w.Frozen() || r.MustRollBack(w); w = r.node.Swarm.View() {
			select {
			case <-w.Superseded:
			case <-ctx.Done():
				return
			}
		}
		cancel()
	}()
	e, err := r.node.Targets.Wanted(ctx, v, r.cfg.Name, r.current.Load().Released())
	if back, ok := e.(update.Back); ok {
		return e, r.awaitRollbackTurn(ctx, v, back)
	}
	return r.keepConcurrentRollout(v, r.withDefaultHealthTimes(e)), err
}

// keepConcurrentRollout keeps this component's download or trial going during concurrent rollouts.
// An order names only one rollout. While the order names another component's rollout, the event e
// may wrongly cancel this component's update. If e would do so, keepConcurrentRollout returns a
// replacement event or nil. Otherwise it returns e.
func (r *Runner) keepConcurrentRollout(v *verified.View, e update.Event) update.Event {
	if w, ok := e.(update.Wanted); ok {
		r.lastWanted = w
	}
	s := r.Status()
	if _, off := e.(update.Unwanted); !off || !rollout.GoesOn(v.Order, r.cfg.Name, s.Release) {
		return e
	}
	switch {
	case s.Phase == member.Trial || s.Phase == member.Reverting:
		return nil
	case s.Phase >= member.Fetching && s.Phase <= member.Armed && r.lastWanted.Release == s.Release:
		w := r.lastWanted
		w.MayArm = false
		return w
	}
	return e
}

// withDefaultHealthTimes returns e with default health check durations. If no rollout plan sets the
// durations for the release's trial, they are taken from the component's configuration.
func (r *Runner) withDefaultHealthTimes(e update.Event) update.Event {
	if w, ok := e.(update.Wanted); ok && w.MinHealthy == 0 {
		w.MinHealthy, w.HealthyDeadline = r.cfg.MinHealthy, r.cfg.HealthyDeadline
		return w
	}
	return e
}

// FrozenPrefix is the prefix of the reported reason while updates are frozen.
const FrozenPrefix = "updates are frozen: "

// desiredWhileFrozen returns the event for the state machine while updates are frozen. The event
// keeps the robot from preparing a release or retrying an earlier update. A trial in progress
// continues, unless the swarm has rolled back its release.
func (r *Runner) desiredWhileFrozen(v *verified.View) update.Event {
	switch s := r.Status(); {
	case s.Phase == member.Trial && v.RolledBack(v.Self, r.cfg.Name, s.Release.Digest):
		return update.Unwanted{Reason: "the release on trial was rolled back"}
	case s.Phase == member.Trial, s.Phase == member.Reverting:
		return nil
	}
	return update.Unwanted{Reason: FrozenPrefix + v.HaltReason + v.Alarm}
}

// awaitRollbackTurn waits for permission to roll back to the software that ran before the swarm's
// first release. It waits only if the robot is a voter and has a slot to roll back to. A normal
// update requests permission to switch in the arming phase. This kind of rollback skips that phase,
// so the state machine cannot request the permission itself.
func (r *Runner) awaitRollbackTurn(ctx context.Context, v *verified.View, back update.Back) error {
	s := r.Status()
	possible := s.Phase == member.Committed && (back.OrEmpty || s.Filled[0] && s.Filled[1]) || s.Phase == member.Reverted && back.OrEmpty
	if !possible || !v.Order.Electorate.Has(v.Self) {
		return nil
	}
	return r.node.Permits.Arm(ctx, r.cfg.Name, manifest.Ref{}, false)
}

// MustRollBack reports whether this robot must roll back its committed release.
func (r *Runner) MustRollBack(v *verified.View) bool {
	runs := r.Status().Committed
	return !unreleased(runs) && v.RolledBack(v.Self, r.cfg.Name, runs.Digest)
}

// Released returns the committed release, or zero if that software was installed before any release.
func (s Snapshot) Released() manifest.Ref {
	if unreleased(s.Committed) {
		return manifest.Ref{}
	}
	return s.Committed
}

// unreleased reports whether r is a placeholder for software that was installed before any release.
func unreleased(r manifest.Ref) bool { return r == update.Adopted || r == update.Packaged }
