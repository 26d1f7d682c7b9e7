package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A RollbackRequest describes what to roll back. The zero value rolls back the most recent rollout.
type RollbackRequest struct {
	ID uint64 // the rollout's ID; 0 selects the most recent rollout
	// Version is the release to return to, which must be a fallback of the active one. The default is
	// the release before the rollout. Component defaults to the rollout's, and needs a Version.
	Component, Version string
	Reason             string
	// Confirm receives a yes-or-no question before anything is signed, and cancels the rollback by
	// returning an error. It may be nil.
	Confirm func(question string) error
}

// A RollbackResult describes a rollback that has started. Robots may still be switching.
type RollbackResult struct {
	// Rollout is the rollout that is rolled back; follow it with [Watch].
	Rollout *node.RolloutView
	// If Rollout is nil, the active release of Component has changed from From to To without a
	// rollout. Follow the change with [AwaitRollback].
	Component string
	From, To  manifest.Ref
	// Delivery is set if the rollback was sent without a quorum. The voters record it later.
	Delivery *node.RollbackDelivery
}

// Rollback returns all robots to an earlier release, and blocks the release that is rolled back. It
// works during a rollout, after it, while updates are frozen, and without a quorum.
func (v *Operator) Rollback(ctx context.Context, q RollbackRequest) (*RollbackResult, error) {
	id, to := q.ID, q.Version
	if q.Component != "" && to == "" {
		return nil, problem(api.Usage, "starling release ls", "no rollback target is specified for component %s", q.Component)
	}
	if p := v.Status.PendingRollbacks; len(p) > 0 && id == 0 && to == "" && v.Status.Quorum.OK && v.Status.Order.Level < feature.Withdrawals {
		if q.Confirm != nil {
			if err := q.Confirm(fmt.Sprintf("Record the rollback of %s %s?", p[0].Release.Component, p[0].Release.Version)); err != nil {
				return nil, err
			}
		}
		return v.recordPending(ctx, p[0])
	}
	var err error
	if id == 0 && to != "" && q.Component == "" {
		if q.Component, err = v.componentOfTarget(to); err != nil {
			return nil, err
		}
	}
	r, err := v.FindRollout(ctx, id)
	if v.Status.Rollout == nil && id == 0 && to != "" {
		r, err = v.earlierGenerationRollout(ctx, q, err)
	}
	if err != nil {
		return nil, v.explainStillActive(ctx, id, err)
	}
	if id == 0 && to == "" {
		if err := v.checkIsLatest(ctx, r); err != nil {
			return nil, err
		}
	}
	if r.StatusValue() == order.Reverted && to == "" {
		next := "there is no earlier release to roll back to; to ship a fixed release, run: starling ship PATH --version V"
		if r.Component == fleetconfig.Component {
			next = NextStep(r)
		}
		if i := slices.IndexFunc(v.Status.Components, func(s node.SwarmComponent) bool { return s.Name == r.Component && s.Previous != nil }); i >= 0 {
			next = fmt.Sprintf("to roll back the active release as well, run: starling rollback --to %s/%s", r.Component, v.Status.Components[i].Previous)
		}
		return nil, problem(api.Refused, next,
			"nothing to roll back: %s", r.Text)
	}
	kept := r.From != nil && r.From.Digest == v.Swarm().Active(r.Component).Digest // a partial or expired rollout
	if to == "" && r.Final && !kept && v.isFirstRelease(r.Component) {
		next := "ship a fixed release, or restore the previous program by running this on each robot: starling rollback --local"
		if r.Component == manifest.AgentComponent {
			next = "ship the older package: starling ship --component agent FILE.deb --version V; or run on each robot: starling rollback --local --component agent"
		}
		if r.Component == fleetconfig.Component {
			next = "remove the values with starling config unset, then run: starling config apply"
		}
		return nil, problem(api.Refused, next, "cannot roll back: %s is the first release of %s, so the swarm has no rollback target", &r.Release, r.Component)
	}
	in := rollout.Intent{Verb: rollout.VerbRollback, Rollout: r.ID, Reason: legacy.OperatorText(q.Reason)}
	target := v.defaultTarget(r)
	comp, what, goal := r.Component, r.Release.Version, target.String()
	if to != "" {
		comp = cmp.Or(q.Component, r.Component)
		l, err := v.FindRelease(comp, to)
		if err != nil {
			return nil, err
		}
		in.To, goal = l.Ref, l.Ref.Version
	}
	// With a target version, the rollback applies to the active release, whichever rollout
	// installed it.
	was := v.Swarm().Active(comp)
	toActive := to != "" && in.To == was
	installedActive := toActive && r.StatusValue() == order.Finished && r.Release.Digest == was.Digest
	beyond := r.StatusValue() == order.Reverted || comp != r.Component || installedActive
	w := withdrawal{component: comp, from: r.Release.Ref(), to: cmp.Or(in.To, target.Ref()), byName: installedActive}
	if toActive && !beyond && in.To != r.From.Ref() { // the voters accept no other named target than From
		in.To = manifest.Ref{}
	}
	if toActive && (beyond || r.Final) {
		all, err := v.Client.Nodes(ctx)
		if err != nil {
			return nil, err
		}
		switch w.newer = aboveActive(all, comp, was); {
		case !beyond:
		case len(w.newer) == 0 || v.Status.Order.Level < feature.KeptReleases:
			return nil, problem(api.Refused, "starling status", "%s %s is already the active release", comp, in.To.Version)
		case (v.Status.Rollout == nil || installedActive) && !v.recordsWithdrawals():
			return nil, rebootstrapError(all, comp, w.newer[0])
		default:
			was = w.newer[0]
		}
	}
	if v.Trust.Withdrawn(w.to.Digest) {
		return nil, withdrawnError(comp, w.to.Version)
	}
	if beyond {
		what, w.from, w.partial = was.Version, was, in.To == v.Swarm().Active(comp)
	}
	if beyond || r.StatusValue() != order.RollingOff {
		if err := v.checkDependents(ctx, w); err != nil {
			return nil, err
		}
	}
	if err := v.AwaitQuorum(ctx); err != nil && !(v.hasWithdrawals() && isUndecided(err)) {
		return nil, err
	}
	if comp == fleetconfig.Component {
		v.warnRestoredSecrets(ctx, w.from, w.to)
	}
	var restored manifest.Ref
	if w.settings, restored, err = v.carriedSettings(ctx, w); err != nil {
		return nil, err
	} else if len(w.settings) > 0 {
		if restored != v.Swarm().Active(fleetconfig.Component) {
			if err := v.checkRestoredSettings(w, restored); err != nil {
				return nil, err
			}
			w.byName = w.byName || v.Status.Order.Generation > 1
		}
		v.notify("This also rolls back %s, which was rolled out with the release", fleetconfig.DescribeVersion(w.settings[0].Version))
		v.warnRestoredSecrets(ctx, w.settings[0], restored)
	}
	if q.Confirm != nil {
		if err := q.Confirm(fmt.Sprintf("Roll back %s from %s to %s on all robots, and block %[2]s?", comp, what, goal)); err != nil {
			return nil, err
		}
	}
	delivery, err := v.submitRollback(ctx, in, w)
	if err == nil && delivery == nil {
		err = v.blockNewer(ctx, w, in.Reason)
	}
	if err != nil {
		return nil, err
	}
	if beyond || delivery != nil && (v.Status.Rollout == nil || v.Status.Rollout.ID != r.ID) { // the status does not show the rollout
		return &RollbackResult{Component: comp, From: w.from, To: w.to, Delivery: delivery}, v.awaitActive(ctx, comp, w.to)
	}
	r, err = v.AwaitIntent(ctx, in)
	return &RollbackResult{Rollout: r, Delivery: delivery}, err
}

// AwaitRollback waits for robots to stop running the given release, which has been rolled back. It
// waits only for robots that can roll back automatically, until their trial of the earlier release
// has ended. It returns the names of the robots that still run the release.
func AwaitRollback(ctx context.Context, cl *api.Client, component string, was manifest.Ref) ([]string, error) {
	on := func(n *node.NodeView) bool { return !n.Revoked && n.Runs(component, was.Digest) }
	pending := func(n *node.NodeView) bool {
		return (on(n) || inRollbackTrial(n, component, was.Digest)) && !cannotLeave(n, component, was.Digest)
	}
	if err := awaitRobots(ctx, cl, pending, func(*node.Status) error { return nil }); err != nil {
		return nil, err
	}
	all, err := cl.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var left []string
	for i := range all.Nodes {
		if on(&all.Nodes[i]) {
			left = append(left, string(all.Nodes[i].ID))
		}
	}
	return left, nil
}

// checkIsLatest returns an error if another component's rollout started after r, because a rollback
// without an ID would then be ambiguous.
func (v *Operator) checkIsLatest(ctx context.Context, r *node.RolloutView) error {
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return err
	}
	if len(all.Rollouts) == 0 || all.Rollouts[0].ID <= r.ID {
		return nil
	}
	last := &all.Rollouts[0]
	next := fmt.Sprintf("to roll back %s, run: starling rollback %d", r.Component, r.ID)
	if i := slices.IndexFunc(v.Status.Components, func(s node.SwarmComponent) bool { return s.Name == last.Component && s.Previous != nil }); i >= 0 {
		next += fmt.Sprintf("; to roll back %s, run: starling rollback --to %[1]s/%s", last.Component, v.Status.Components[i].Previous)
	}
	return problem(api.Usage, next, "specify the rollout to roll back: rollout %d (%s %s) or the later rollout %d (%s %s)",
		r.ID, r.Component, &r.Release, last.ID, last.Component, &last.Release)
}

// defaultTarget returns the release to which a rollback of r leads. That is r.From, unless another
// operator has rolled r.From back while r was open.
func (v *Operator) defaultTarget(r *node.RolloutView) *node.ReleaseName {
	for _, c := range v.Status.Components {
		if c.Name != r.Component || r.From == nil || !v.isBlocked(r.From.Digest) {
			continue
		}
		if c.Active.Ref().Digest == r.Release.Digest {
			return cmp.Or(c.Previous, r.From)
		}
		return c.Active
	}
	return r.From
}

// aboveActive returns the releases of a component that are newer than the active release and that
// some robot runs, newest first. They remain after a partial, replaced or discarded rollout.
func aboveActive(all *node.Nodes, component string, active manifest.Ref) (newer []manifest.Ref) {
	for i := range all.Nodes {
		for _, rep := range all.Nodes[i].Reports {
			if r := rep.Running.Ref(); rep.Component == component && r.Counter > active.Counter && !slices.Contains(newer, r) {
				newer = append(newer, r)
			}
		}
	}
	slices.SortStableFunc(newer, func(a, b manifest.Ref) int { return cmp.Compare(b.Counter, a.Counter) })
	return newer
}

// rebootstrapError returns the error for rolling back a release that robots installed before the
// swarm was re-bootstrapped. Below rollout.IntermittentLevel, the voters can block a release only if
// they know its rollout.
func rebootstrapError(all *node.Nodes, component string, release manifest.Ref) error {
	var names []string
	for i := range all.Nodes {
		if n := &all.Nodes[i]; !n.Revoked && n.Runs(component, release.Digest) {
			names = append(names, string(n.ID))
		}
	}
	on := strings.Join(names, ",")
	return problem(api.Refused, fmt.Sprintf("ship a newer release, or run starling rollout start %s/%s --only %s and then starling rollback", component, release.Version, on),
		"cannot roll back: %s installed %s before the swarm was re-bootstrapped, and the voters have no record of that rollout", on, release.Version)
}

// explainStillActive tries to improve the error of a failed attempt to roll back the rollout with
// the given ID. The last argument is the original error, and is normally returned unchanged. The
// exception is a rollout that has ended and was followed by another component's rollout, but whose
// release is still active. For such a rollout, the result explains how to roll the release back.
func (v *Operator) explainStillActive(ctx context.Context, id uint64, none error) error {
	if id == 0 {
		return none
	}
	r, err := v.Client.Rollout(ctx, id)
	if err != nil {
		return none
	}
	for _, s := range v.Status.Components {
		if s.Name == r.Component && s.Active != nil && s.Previous != nil && s.Active.Digest == r.Release.Digest {
			return problem(api.Usage, fmt.Sprintf("starling rollback --to %s/%s", s.Name, s.Previous), "rollout %d can no longer be rolled back by ID because a later rollout exists, but %s %s is still active", id, s.Name, s.Active)
		}
	}
	return none
}

// earlierGenerationRollout returns a placeholder for the rollouts before the last re-bootstrap, so
// that the releases that they activated can still be rolled back. If there were no such rollouts,
// it returns the last argument, which is the caller's original error.
func (v *Operator) earlierGenerationRollout(ctx context.Context, q RollbackRequest, none error) (*node.RolloutView, error) {
	all, err := v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	if all.Started == 0 || len(v.Status.Components) == 0 {
		return nil, none
	}
	if len(v.Status.Components) > 1 && q.Component == "" {
		return nil, problem(api.Usage, "starling rollback --to COMPONENT/"+human.ShellQuote(q.Version), "the swarm has several components: specify the component to roll back")
	}
	return &node.RolloutView{ID: all.Started, Component: v.Status.Components[0].Name, Status: order.Reverted.String(), Final: true}, nil
}

// isFirstRelease reports whether a component has an active release but no previous release.
func (v *Operator) isFirstRelease(component string) bool {
	return slices.ContainsFunc(v.Status.Components, func(s node.SwarmComponent) bool {
		return s.Name == component && s.Active != nil && s.Previous == nil
	})
}

// awaitActive waits until the node reports that a release is active.
func (v *Operator) awaitActive(ctx context.Context, component string, to manifest.Ref) error {
	for s, err := range v.Client.Watch(ctx) {
		if err != nil {
			return err
		}
		if v.Status = s; v.Swarm().Active(component).Digest == to.Digest {
			return nil
		}
	}
	return ended(ctx, decisionNotReceived)
}

// componentOfTarget returns the component of a rollback target that the user has named by its version
// alone, or "" for the component of the latest rollout. New settings must not change what a program's
// version means, so after a rollout of the fleet configuration the version itself decides.
func (v *Operator) componentOfTarget(version string) (string, error) {
	s := v.Status
	isConfig := func(c node.SwarmComponent) bool { return c.Name == fleetconfig.Component }
	if !slices.ContainsFunc(s.Components, isConfig) || s.Rollout != nil && s.Rollout.Component != fleetconfig.Component {
		return "", nil
	}
	var having []string
	for _, c := range s.Components {
		if _, ok := v.Trust.Release(c.Name, version); ok {
			having = append(having, c.Name)
		}
	}
	switch programs := slices.DeleteFunc(slices.Clone(s.Components), isConfig); {
	case len(having) == 1:
		return having[0], nil
	case len(having) == 0 && len(programs) == 1: // the error will list its versions
		return programs[0].Name, nil
	case len(having) == 0:
		return "", problem(api.Usage, "starling release ls", "no component has a release %s", version)
	}
	return "", problem(api.Usage, "starling rollback --to "+having[0]+"/"+human.ShellQuote(version),
		"%s each have a version %s: specify the component to roll back", strings.Join(having, " and "), version)
}
