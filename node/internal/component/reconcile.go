package component

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/update"
)

// reconcile sends the desired state from the newest order to the state machine, whenever it may
// have changed.
func (r *Runner) reconcile(ctx context.Context) error {
	for {
		v := r.node.View()
		e, err := r.desired(ctx, v)
		retry := time.NewTimer(time.Hour)
		if err != nil {
			r.log.Debug("not clear yet what is wanted", "err", err)
			retry.Reset(r.env.RetryDelay)
		} else if e != nil {
			select {
			case r.events <- e:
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

// desired returns the event that v implies for the component. A freeze takes effect at once, and
// cancels the wait for any document.
func (r *Runner) desired(ctx context.Context, v *verified.View) (update.Event, error) {
	if v.Frozen() && !r.MustRollBack(v) {
		return r.desiredWhileFrozen(v), nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // exits when this call returns
		for w := v; !w.Frozen() || r.MustRollBack(w); w = r.node.View() {
			select {
			case <-w.Superseded:
			case <-ctx.Done():
				return
			}
		}
		cancel()
	}()
	runs := r.Status().Committed
	if unreleased(runs) {
		runs = manifest.Ref{}
	}
	e, err := r.node.Wanted(ctx, v, r.cfg.Name, runs)
	if _, back := e.(update.Back); back {
		return e, r.awaitRollbackTurn(ctx, v)
	}
	return r.keepConcurrentRollout(v, r.withDefaultHealthTimes(e)), err
}

// keepConcurrentRollout preserves this component's download or trial while the order shows another
// component's rollout.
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

// withDefaultHealthTimes applies the component's configured health times to a trial that no plan
// governs.
func (r *Runner) withDefaultHealthTimes(e update.Event) update.Event {
	if w, ok := e.(update.Wanted); ok && w.MinHealthy == 0 {
		w.MinHealthy, w.HealthyDeadline = r.cfg.MinHealthy, r.cfg.HealthyDeadline
		return w
	}
	return e
}

// FrozenPrefix is the prefix of the reported reason while updates are frozen.
const FrozenPrefix = "updates are frozen: "

// desiredWhileFrozen keeps a frozen robot from preparing a release or retrying an earlier order. A
// trial in progress continues, unless the swarm has rolled back its release.
func (r *Runner) desiredWhileFrozen(v *verified.View) update.Event {
	switch s := r.Status(); {
	case s.Phase == member.Trial && v.RolledBack(v.Self, r.cfg.Name, s.Release.Digest):
		return update.Unwanted{Reason: "the release on trial was taken back"}
	case s.Phase == member.Trial, s.Phase == member.Reverting:
		return nil
	}
	return update.Unwanted{Reason: human.Clip(FrozenPrefix+v.HaltReason+v.Alarm, member.MaxReason)}
}

// awaitRollbackTurn waits until this robot may roll back to the software that ran before the
// swarm's first release. It waits only if the robot is a voter and has a slot to roll back to. The
// state machine cannot request the permission itself, because such a rollback has no arming phase.
func (r *Runner) awaitRollbackTurn(ctx context.Context, v *verified.View) error {
	s := r.Status()
	whole := s.Filled[0] && s.Filled[1] && s.Phase == member.Committed
	if !whole || !v.Order.Electorate.Has(v.Self) {
		return nil
	}
	return r.node.Arm(ctx, r.cfg.Name, manifest.Ref{}, false)
}

// MustRollBack reports whether this robot must roll back its committed release.
func (r *Runner) MustRollBack(v *verified.View) bool {
	runs := r.Status().Committed
	return !unreleased(runs) && v.RolledBack(v.Self, r.cfg.Name, runs.Digest)
}

// unreleased reports whether r is a placeholder for software that was installed before any release.
func unreleased(r manifest.Ref) bool { return r == update.Adopted || r == update.Packaged }
