package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A RollbackRequest describes what to roll back. The zero value rolls back the most recent rollout.
type RollbackRequest struct {
	ID uint64 // the rollout's ID; 0 selects the most recent rollout
	// Version is the release to return to, which must be a fallback of the active one or the previous
	// selection of some robots. The default is the release before the rollout. Component
	// defaults to the rollout's, and needs a Version.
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
	// If Rollout is nil, robots leave the release From of Component for To, which is the active release
	// or that of an earlier partial rollout. Follow the change with [AwaitRollback].
	Component string
	From, To  manifest.Ref
	// Delivery is set if the rollback was sent without a quorum. The voters record it later.
	Delivery *node.RollbackDelivery

	others *[]manifest.Ref // a pointer keeps the type comparable
}

// Others returns the releases of partial rollouts that are rolled back as well.
func (r *RollbackResult) Others() []manifest.Ref {
	if r.others == nil {
		return nil
	}
	return *r.others
}

// Rollback returns all robots to an earlier release, and blocks the release that is rolled back. It
// works during a rollout, after it, while updates are frozen, and without a quorum.
func (v *Operator) Rollback(ctx context.Context, q RollbackRequest) (*RollbackResult, error) {
	if q.Component != "" && q.Version == "" {
		return nil, problem(api.Usage, "starling release ls", "no rollback target is specified for component %s", q.Component)
	}
	if q.Confirm == nil {
		q.Confirm = func(string) error { return nil }
	}
	if q.ID == 0 && q.Version == "" && v.Swarm().hasUnrecordedRollback() {
		return v.recordPending(ctx, v.Status.PendingRollbacks[0], q.Confirm)
	}
	f, err := v.readRollbackFacts(ctx, q)
	if err != nil {
		return nil, err
	}
	b, err := f.resolve()
	if err != nil {
		return nil, err
	}
	b.intent.Reason = legacy.OperatorText(q.Reason)
	if err := v.confirmRollback(ctx, &b, f.rollout, q.Confirm); err != nil {
		return nil, err
	}
	return v.startRollback(ctx, b)
}

// readRollbackFacts looks up the rollout and the release that q names.
func (v *Operator) readRollbackFacts(ctx context.Context, q RollbackRequest) (f *rollbackFacts, err error) {
	if q.ID == 0 && q.Version != "" && q.Component == "" {
		if q.Component, err = v.componentOfTarget(q.Version); err != nil {
			return nil, err
		}
	}
	r, err := v.findRolloutToRollBack(ctx, q)
	if err != nil {
		return nil, err
	}
	f = &rollbackFacts{Swarm: v.Swarm(), rollout: r, component: cmp.Or(q.Component, r.Component)}
	if o := v.Status.Order; o != nil && o.Level >= feature.PreviousSelection {
		all, err := v.Client.Rollouts(ctx)
		if err != nil {
			return nil, err
		}
		f.selections = selectionsOf(f.component, all.Selections)
	}
	if q.Version == "" {
		return f, nil
	}
	l, err := v.FindRelease(f.component, q.Version)
	if f.to = l.Ref; err == nil && f.to == f.Active(f.component) {
		f.nodes, err = v.Client.Nodes(ctx)
	}
	return f, err
}

// findRolloutToRollBack returns the rollout that the intent for q must name.
func (v *Operator) findRolloutToRollBack(ctx context.Context, q RollbackRequest) (*node.RolloutView, error) {
	r, err := v.FindRollout(ctx, q.ID)
	switch {
	case q.ID == 0 && q.Version != "" && v.Status.Rollout == nil:
		return v.earlierGenerationRollout(ctx, q, err)
	case err != nil:
		return nil, v.explainStillActive(ctx, q.ID, err)
	case q.ID == 0 && q.Version == "":
		return r, v.checkIsLatest(ctx, r)
	}
	return r, nil
}

// confirmRollback checks the effects of b on other components, adds the settings that it takes along,
// and requests the operator's confirmation. r is the rollout that its intent names.
func (v *Operator) confirmRollback(ctx context.Context, b *rollback, r *node.RolloutView, confirm func(string) error) error {
	if v.Trust.Withdrawn(b.to.Digest) {
		return withdrawnError(b.component, b.to.Version)
	}
	if err := v.checkNotRefused(ctx, *b); err != nil {
		return err
	}
	v.warnDiscardedRollback(*b)
	if b.standalone || r.StatusValue() != order.RollingOff {
		if err := v.checkDependents(ctx, *b); err != nil {
			return err
		}
	}
	if err := v.AwaitQuorum(ctx); err != nil && !(v.Swarm().supportsDirectRollback() && isUndecided(err)) {
		return err
	}
	if err := v.includeSettings(ctx, b); err != nil {
		return err
	}
	return confirm(b.question)
}

// includeSettings adds the settings that were rolled out with b's release, and reports their effects.
func (v *Operator) includeSettings(ctx context.Context, b *rollback) error {
	if b.component == fleetconfig.Component {
		v.warnRestoredSecrets(ctx, b.from, b.to)
	}
	settings, restored, err := v.carriedSettings(ctx, *b)
	if err != nil || len(settings) == 0 {
		return err
	}
	if b.settings = settings; restored != v.Swarm().Active(fleetconfig.Component) {
		if err := v.checkRestoredSettings(*b, restored); err != nil {
			return err
		}
		b.byName = b.byName || v.Status.Order.Generation > 1
	}
	v.notify("This also rolls back %s, which was rolled out with the release", fleetconfig.DescribeVersion(settings[0].Version))
	v.warnRestoredSecrets(ctx, settings[0], restored)
	return nil
}

// startRollback submits b, and waits until the local node shows its effect.
func (v *Operator) startRollback(ctx context.Context, b rollback) (*RollbackResult, error) {
	delivery, err := v.submitRollback(ctx, b)
	if err == nil && delivery == nil {
		err = v.blockNewer(ctx, b)
	}
	if err != nil {
		return nil, err
	}
	if b.standalone || delivery != nil && (v.Status.Rollout == nil || v.Status.Rollout.ID != b.intent.Rollout) { // the status does not show the rollout
		return &RollbackResult{Component: b.component, From: b.from, To: cmp.Or(b.selected, b.to), others: &b.others, Delivery: delivery}, v.awaitActive(ctx, b.component, b.to)
	}
	r, err := v.AwaitIntent(ctx, b.intent)
	return &RollbackResult{Rollout: r, others: &b.others, Delivery: delivery}, err
}

// AwaitRollback waits for robots to stop running the given release, which has been rolled back. It
// waits only for robots that can roll back automatically, until their trial of the earlier release
// has ended. It returns the names of the robots that still run the release, or may do so because the
// node has no recent report from them.
func AwaitRollback(ctx context.Context, cl *api.Client, component string, was manifest.Ref) ([]string, error) {
	began := time.Now()
	on := func(n *node.NodeView) bool { return !n.Revoked && n.Runs(component, was.Digest) }
	pending := func(n *node.NodeView) bool {
		if lacksReport(n, component) {
			return time.Since(began) < firstReportsTimeout
		}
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
		if n := &all.Nodes[i]; on(n) || mayRunUnnoticed(n, component, was.Digest) {
			left = append(left, string(n.ID))
		}
	}
	return left, nil
}

// lacksReport reports whether n is a robot whose release of a component is unknown.
func lacksReport(n *node.NodeView, component string) bool {
	return n.RoleValue() == member.Robot && !n.Revoked && n.AwaitsReport(component)
}

// mayRunUnnoticed reports whether a robot may run release d although no report shows it. An offline robot
// may have switched if it was about to, or if the node has not seen it since the node started.
func mayRunUnnoticed(n *node.NodeView, component string, d manifest.Digest) bool {
	return lacksReport(n, component) || !n.Revoked && !n.Online() && slices.ContainsFunc(n.Reports, func(rep node.ReportView) bool {
		switching := rep.PhaseValue() == member.Armed && !rep.Leaving || rep.PhaseValue() == member.Trial
		return rep.Component == component && (switching && rep.Release.Ref().Digest == d || n.State == "unheard")
	})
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
	if previous := v.Swarm().componentNamed(last.Component).Previous; previous != nil {
		next += fmt.Sprintf("; to roll back %s, run: starling rollback --to %[1]s/%s", last.Component, previous)
	}
	return problem(api.Usage, next, "specify the rollout to roll back: rollout %d (%s %s) or the later rollout %d (%s %s)",
		r.ID, r.Component, &r.Release, last.ID, last.Component, &last.Release)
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
	if s := v.Swarm().componentNamed(r.Component); s.Active != nil && s.Previous != nil && s.Active.Digest == r.Release.Digest {
		return problem(api.Usage, fmt.Sprintf("starling rollback --to %s/%s", s.Name, s.Previous), "rollout %d can no longer be rolled back by ID because a later rollout exists, but %s %s is still active", id, s.Name, s.Active)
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
