package targets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// Wanted returns the updater event that describes a component's target under the newest order. It
// fetches the release, and for a rollout the plan, if they are not stored locally.
func (ho *Host) Wanted(ctx context.Context, v *verified.View, component string, running manifest.Ref) (update.Event, error) {
	e, err := ho.Combine(ctx, v, component, running)
	if w, ok := e.(update.Wanted); ok && err == nil && w.Kind != update.Revert {
		if err := ho.learnWindow(ctx, v, component, w.Release); err != nil && v.Order.Level <= ho.Cluster.Level() {
			return nil, err
		}
	}
	return e, err
}

// Assigned is like Wanted, but ignores the targets of other components. A need of settings counts as met
// up to the counter settings.
func (ho *Host) Assigned(ctx context.Context, v *verified.View, component string, running manifest.Ref, settings uint64) (update.Event, error) {
	if v.Order == nil {
		return nil, nil
	}
	ho.Windows.clock.observe(v)
	behind := v.Order.Level > ho.Cluster.Level()
	if behind && component != manifest.AgentComponent { // the agent must still update, or it would never catch up
		return update.Unwanted{Reason: fmt.Sprintf("the swarm is at feature level %d, this robot supports %d: update Starling", v.Order.Level, ho.Cluster.Level())}, nil
	}
	t := ho.Selections().Target(v.Order, v.Self, component, running)
	if turn, ok := rollout.Turn(v.Order, v.Self, component); ok && !v.Halted && turn.Release != running && ho.needsNewRelease(v, component, running, t) {
		t = turn
	}
	if t.Cause == rollout.Stay {
		return update.Unwanted{Reason: t.Reason}, nil
	}
	if p, ok := plans.Pinned(v, v.Me(), component, running.Digest); ok && t.Cause != rollout.GoingBack {
		return update.Unwanted{Reason: p.String()}, nil
	}
	if t.Cause == rollout.GoingBack && t.Release.IsZero() {
		if r := ho.Programs.Named(component); r != nil && v.Withdrawn(r.Status().Before.Digest) {
			return update.Unwanted{Reason: "the previous release was withdrawn, so there is no release to roll back to"}, nil
		}
		return update.Back{Reason: t.Reason, OrEmpty: component == fleetconfig.Component}, nil
	}
	return ho.Towards(ctx, v, component, running, t, settings)
}

// needsNewRelease reports whether the robot runs a blocked release, and may be unable to roll back to t.
func (ho *Host) needsNewRelease(v *verified.View, component string, running manifest.Ref, t rollout.Target) bool {
	if t.Cause != rollout.GoingBack {
		return t.Cause == rollout.Stay && !running.IsZero() && v.Order.Quarantined(running.Digest)
	}
	// After a withdrawal of the running release, no member may have the target's image any more.
	return ho.Programs.FailedWith(component, t.Release.Digest) || v.Withdrawn(t.Release.Digest) || v.Withdrawn(running.Digest)
}

// Carried returns the settings that the rollout in the order carries with a release, or zero.
func (ho *Host) Carried(ctx context.Context, v *verified.View, release manifest.Ref) (manifest.Ref, error) {
	r := v.Order.Rollout
	if r == nil || r.Release != release || v.Order.Level < feature.CarriedSettings || v.Order.Level > ho.Cluster.Level() {
		return manifest.Ref{}, nil
	}
	p, err := ho.Documents.Plan(ctx, v, r.Plan)
	if err != nil {
		return manifest.Ref{}, err
	}
	return p.Settings, nil
}

// keepsSettings reports whether a pin keeps this robot on its settings.
func (ho *Host) keepsSettings(v *verified.View) bool {
	r := ho.Programs.Config.Load()
	if r == nil {
		return false
	}
	_, pinned := plans.Pinned(v, v.Me(), fleetconfig.Component, r.Status().Released().Digest)
	return pinned
}

// Towards returns the updater event for a target.
func (ho *Host) Towards(ctx context.Context, v *verified.View, component string, running manifest.Ref, t rollout.Target, settings uint64) (update.Event, error) {
	if v.Trust == nil {
		return nil, errors.New("no trust metadata yet")
	}
	if v.Withdrawn(t.Release.Digest) {
		return update.Unwanted{Reason: fmt.Sprintf("release %s was withdrawn", t.Release.Version)}, nil
	}
	behind := v.Order.Level > ho.Cluster.Level()
	rel, err := ho.Documents.Release(ctx, v, t.Release)
	if err != nil {
		return nil, err
	}
	if t.Cause == rollout.CatchingUp && !rel.MayReplace(running) {
		if rel, err = ho.nextIntermediate(ctx, v, rel, running, verified.MaxIntermediate); err != nil {
			return nil, err
		}
		t.Release = rel.Ref()
	}
	w := update.Wanted{Release: t.Release, MayArm: t.May == rollout.MayArm && (!v.Halted || t.Cause == rollout.GoingBack) && v.Alarm == ""}
	if me := v.Me(); me != nil {
		w.Variant = rel.For(model.LabelsWithPlatform(me))
	}
	if t.Cause != rollout.GoingBack && t.Release.Counter >= running.Counter { // a rollback does not wait for dependencies
		carried, err := ho.Carried(ctx, v, t.Release)
		if err != nil {
			return nil, err
		}
		wait := ho.Programs.UnmetNeed(v, rel, max(settings, carried.Counter))
		if !carried.IsZero() && ho.keepsSettings(v) {
			wait = cause.Cause{Code: cause.AwaitsComponent, Components: []string{fleetconfig.Component}, Detail: "settings version " + carried.Version + ", but its settings are pinned"}
		}
		if wait.Code == cause.MissingComponent {
			w.Variant = nil
		}
		w.Unconfigured = slices.Contains(wait.Components, fleetconfig.Component)
		w.WaitsCode, w.Waits = wait.Code, wait.Detail
	}
	switch t.Cause {
	case rollout.GoingBack:
		w.Kind = update.Revert
	case rollout.CatchingUp:
		w.Kind = update.CatchUp
	}
	if r := v.Order.Rollout; r != nil {
		w.Rollout, w.Unrelated = r.ID, r.Release != t.Release && (w.Kind != update.Revert || r.Release != running)
		if w.Unrelated && t.Cause == rollout.InRollout { // settings that a rollout carries
			carried, err := ho.Carried(ctx, v, r.Release)
			if err != nil {
				return nil, err
			}
			if w.Unrelated = carried != t.Release; w.Unrelated {
				w.Rollout = v.Order.Rollouts // the order may show an older rollout, and a failure must not seem to predate its own
			}
		}
		if r.Release.Digest == t.Release.Digest {
			switch p, err := ho.Documents.Plan(ctx, v, r.Plan); {
			case err == nil:
				w.MinHealthy = time.Duration(p.MinHealthySeconds) * time.Second
				w.HealthyDeadline = time.Duration(p.HealthyDeadlineSeconds) * time.Second
			case !behind: // an outdated build may be unable to read the plan, and uses the defaults
				return nil, err
			}
		}
	}
	return w, nil
}

// nextIntermediate returns the next release on the upgrade path from the running release to rel. It
// follows the releases' From lists recursively until it finds a release that can directly replace
// the running release. The parameter steps limits the depth of the recursion.
func (ho *Host) nextIntermediate(ctx context.Context, v *verified.View, rel *manifest.Release, running manifest.Ref, steps int) (*manifest.Release, error) {
	if rel.MayReplace(running) {
		return rel, nil
	}
	if steps == 0 {
		return nil, fmt.Errorf("%w: more than %d intermediate releases are needed from %s", model.ErrNoWay, verified.MaxIntermediate, running.Version)
	}
	for _, version := range rel.From {
		l, ok := v.Trust.Release(rel.Component, version)
		if !ok || v.Order.Quarantined(l.Ref.Digest) || l.Ref.Counter <= running.Counter {
			continue
		}
		from, err := ho.Documents.Release(ctx, v, l.Ref)
		if err != nil {
			return nil, err
		}
		next, err := ho.nextIntermediate(ctx, v, from, running, steps-1)
		if err == nil || !errors.Is(err, model.ErrNoWay) {
			return next, err
		}
	}
	return nil, fmt.Errorf("%w: %s %s can only be installed over %s, but this robot runs %s", model.ErrNoWay, rel.Component, rel.Version, strings.Join(rel.From, ", "), running.Version)
}
