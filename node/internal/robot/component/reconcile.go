package component

import (
	"cmp"
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// reconcile sends the component's desired state to the state machine whenever that state may have
// changed. It derives the state from the swarm's newest decided state (the order).
func (r *Runner) reconcile(ctx context.Context) error {
	good := r.loadKnownGood()
	var last sentTarget
	for {
		v := r.node.Swarm.View()
		if w, outdated := last.withoutSettings(v); outdated && r.Status().Committed.IsZero() {
			r.send(ctx, w) // the next decision may wait for documents, and the first start needs the settings
		}
		e, err := r.desired(ctx, v)
		good = r.refreshKnownGood(good)
		e, valid := r.withWindow(v, r.markModified(ctx, e))
		retry := time.NewTimer(cmp.Or(valid, time.Hour))
		if err != nil {
			r.log.Debug("cannot determine the target release yet", "err", err)
			retry.Reset(r.env.RetryDelay)
		} else if e != nil {
			last = sentTarget{r.markKnownGood(good, e), activeSettings(v)}
			r.send(ctx, last.event)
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

// A sentTarget is an event for the state machine, with the settings that were active when it was chosen.
type sentTarget struct {
	event    update.Event
	settings manifest.Ref
}

// withoutSettings returns the target as unconfigured. It reports whether there is a target,
// and v has other active settings.
func (s sentTarget) withoutSettings(v *verified.View) (w update.Wanted, outdated bool) {
	w, wanted := s.event.(update.Wanted)
	w.Unconfigured = true
	return w, wanted && s.settings != activeSettings(v)
}

// activeSettings returns the swarm's active settings, or zero.
func activeSettings(v *verified.View) manifest.Ref {
	if v.Order != nil {
		if c := v.Order.Component(fleetconfig.Component); c != nil {
			return c.Active
		}
	}
	return manifest.Ref{}
}

// desired returns the event that passes the component's desired state, according to v, to the state
// machine. It may have to wait for documents to be fetched. A freeze or a rollback cancels that wait.
func (r *Runner) desired(ctx context.Context, v *verified.View) (update.Event, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	manual := r.manualBegan.Next()
	rollsBack := func(v *verified.View) bool { return r.node.Targets.Course(v, r.cfg.Name).RollsBack() }
	go func() { // exits when this call returns
		defer cancel()
		for w := v; w.Frozen() == v.Frozen() && rollsBack(w) == rollsBack(v); w = r.node.Swarm.View() {
			select {
			case <-w.Superseded:
			case <-manual:
				return
			case <-ctx.Done():
				return
			}
		}
	}()
	e, err := r.node.Targets.Wanted(ctx, v, r.cfg.Name)
	if back, ok := e.(update.Back); ok {
		return e, r.awaitRollbackTurn(ctx, v, back)
	}
	return r.withDefaultHealthTimes(v, e), err
}

// developmentTrial replaces update.DefaultMinHealthy in a development swarm, where the next release waits for it.
const developmentTrial = 3 * time.Second

// withDefaultHealthTimes returns e with default health check durations. If no rollout plan sets the
// durations for the release's trial, they are taken from the component's configuration.
func (r *Runner) withDefaultHealthTimes(v *verified.View, e update.Event) update.Event {
	if w, ok := e.(update.Wanted); ok && w.MinHealthy == 0 {
		w.MinHealthy, w.HealthyDeadline = r.cfg.MinHealthy, r.cfg.HealthyDeadline
		if policy.Of(v.Roster).Development {
			w.MinHealthy = cmp.Or(w.MinHealthy, developmentTrial)
		}
		return w
	}
	return e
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

// Released returns the committed release, or zero if that software was installed before any release.
func (s Snapshot) Released() manifest.Ref {
	if unreleased(s.Committed) {
		return manifest.Ref{}
	}
	return s.Committed
}

// unreleased reports whether r is a placeholder for software that was installed before any release.
func unreleased(r manifest.Ref) bool { return r == update.Adopted || r == update.Packaged }
