package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// StartOptions customize [Operator.Start]. All fields are optional.
type StartOptions struct {
	// Confirm is called after the checks have passed and before anything is changed. An error
	// cancels the start.
	Confirm func() error
	// Publish is required if the draft was made from [PlanRequest.File]. It must publish the
	// release and import it into the node.
	Publish func(context.Context) error
	// AwaitRollback waits for the end of the rollout that the draft replaces, if the swarm's feature
	// level requires rolling that one back first. The default is [Watch].
	AwaitRollback func(ctx context.Context, id uint64) error
	// NoPacks skips building delta packs from the active release.
	NoPacks bool
}

// Start signs the draft and starts its rollout. It returns when the node has seen the rollout
// begin. From then on, the swarm completes the rollout even if the operator goes offline.
func (v *Operator) Start(ctx context.Context, p *Draft, o StartOptions) (*node.RolloutView, error) {
	if !p.repeats {
		if err := v.CheckCanStart(p.Plan.Component, p.Plan.Choice.Replaces != 0 || p.mustRollBack(v) != nil); err != nil {
			return nil, err
		}
		if err := v.AwaitQuorum(ctx); err != nil {
			return nil, err
		}
	}
	if o.Confirm != nil {
		if err := o.Confirm(); err != nil {
			return nil, err
		}
	}
	if err := v.rollBackReplaced(ctx, p, o.AwaitRollback); err != nil {
		return nil, err
	}
	if p.star != "" {
		if err := v.publishDrafted(ctx, p, o.Publish); err != nil {
			return nil, err
		}
	} else if !p.repeats {
		v.warnUnserved(ctx, p)
	}
	reportPacks := func() {}
	if !o.NoPacks {
		reportPacks = v.makePacks(ctx, p)
	}
	r, err := v.proposeStart(ctx, p)
	if err == nil {
		reportPacks()
	}
	return r, err
}

// publishDrafted publishes the release of a draft that was made from a file, and checks the draft
// against the new trust metadata. The robots of each stage stay the same.
func (v *Operator) publishDrafted(ctx context.Context, p *Draft, publish func(context.Context) error) error {
	if publish == nil {
		return errors.New("operator: a draft of an unpublished release needs StartOptions.Publish")
	}
	if err := publish(ctx); err != nil {
		return err
	}
	if err := v.Refresh(ctx); err != nil {
		return err
	}
	p.star = ""
	_, err := completeDraft(ctx, v, p)
	return err
}

// checkComponentLimit returns an error if the swarm cannot add the component. Before the bootstrap,
// the swarm's components are those that have a signed release.
func (v *Operator) checkComponentLimit(component string) error {
	names := lists.Map(v.Status.Components, func(c node.SwarmComponent) string { return c.Name })
	if v.Status.Order == nil && v.Trust != nil {
		for _, l := range v.Trust.Releases() { // sorted by component
			names = append(names, l.Component)
		}
	}
	if names = slices.Compact(names); len(names) < order.MaxComponents || slices.Contains(names, component) {
		return nil
	}
	return problem(api.Refused, "combine several programs in one component, or reuse the name of a component that you no longer need",
		"cannot add the component %s: a swarm supports at most %d components, and this swarm has %s", component, order.MaxComponents, strings.Join(names, ", "))
}

// CheckCanStart returns an error if an open rollout or the limit on components prevents a new rollout
// of the component. Set replace if the new rollout will replace the component's open rollout.
func (v *Operator) CheckCanStart(component string, replace bool) error {
	if err := v.checkComponentLimit(component); err != nil {
		return err
	}
	for _, r := range v.Status.Open() {
		switch level := v.Status.Order.Level; {
		case level < feature.Replacement && replace && r.Component == component && r.StatusValue() != order.RollingOff: // see rollBackReplaced
		case level < feature.ConcurrentRollouts:
			return problem(api.Refused, fmt.Sprintf("roll back with starling rollback, or wait for the rollout to end: starling rollout wait %d", r.ID),
				"%srollout %d (%s %s) has not ended, and feature level %d allows only one rollout at a time", v.starterPrefix(r.ID), r.ID, r.Component, &r.Release, level)
		case component == fleetconfig.Component && r.Settings != nil:
			return problem(api.Refused, fmt.Sprintf("roll it back with starling rollback %d, or wait for it to end: starling rollout wait %[1]d; "+
				"to change its settings, ship a new version with --with-config --replace", r.ID),
				"%srollout %d (%s) has not ended, and only one rollout at a time can change the settings", v.starterPrefix(r.ID), r.ID, r.Subject())
		case r.Component == component && (!replace || r.StatusValue() == order.RollingOff):
			return problem(api.Refused, fmt.Sprintf("add --replace to replace that rollout, roll it back with starling rollback %d, or wait for it to end: starling rollout wait %d", r.ID, r.ID),
				"%srollout %d (%s %s) has not ended, and a component can have only one rollout at a time", v.starterPrefix(r.ID), r.ID, r.Component, &r.Release)
		}
	}
	return nil
}

// mustRollBack returns the open rollout that must be rolled back before the draft can start, or
// nil. This is necessary if the swarm's feature level does not support replacing a rollout.
func (p *Draft) mustRollBack(v *Operator) *node.RolloutView {
	if !p.selection.Replace || v.Status.Order.Level >= feature.Replacement {
		return nil
	}
	return v.Swarm().OpenRollout(p.Plan.Component)
}

// rollBackReplaced rolls back the rollout that mustRollBack returns, if any, and waits for the
// rollback to end.
func (v *Operator) rollBackReplaced(ctx context.Context, p *Draft, wait func(ctx context.Context, id uint64) error) error {
	if p.mustRollBack(v) == nil {
		return nil
	}
	if err := v.Refresh(ctx); err != nil { // the rollout may have ended in the meantime
		return err
	}
	if r := p.mustRollBack(v); r != nil {
		in := rollout.Intent{Verb: rollout.VerbRollback, Rollout: r.ID, Reason: "another one takes its place"} // stored in the replicated log
		if err := v.Submit(ctx, in); err != nil {
			return err
		}
		back, err := v.AwaitIntent(ctx, in)
		if err != nil {
			return err
		}
		if wait != nil {
			err = wait(ctx, back.ID)
		} else {
			_, err = Watch(ctx, v.Client, back.ID, nil, nil)
		}
		if err != nil {
			return err
		}
		if err := v.Refresh(ctx); err != nil {
			return err
		}
	}
	if p.sealed == nil {
		p.Plan.From = v.Swarm().Active(p.Plan.Component)
	}
	return nil
}

// warnUnserved warns if the local node does not hold all images of the release.
func (v *Operator) warnUnserved(ctx context.Context, p *Draft) {
	all, err := v.Client.Releases(ctx)
	if err != nil {
		return // starting the rollout will report the problem with the agent
	}
	for _, r := range all.Releases {
		if r.Digest == p.Plan.Release.Digest && len(r.Held) < len(p.Release.Variants) {
			v.warn("this node has only %d of the release's %d images; to add the rest, run: starling release import FILE.star", len(r.Held), len(p.Release.Variants))
		}
	}
}

// makePacks requests delta packs from the active release to the new release. The local node builds
// them while the rollout starts. Packs only reduce traffic, so the rollout does not wait for them.
// Call the returned function after the rollout has started, to report the result.
func (v *Operator) makePacks(ctx context.Context, p *Draft) (say func()) {
	if p.Plan.From.IsZero() {
		return func() {}
	}
	type answer struct {
		packs *node.Packs
		err   error
	}
	done := make(chan answer, 1)
	go func() {
		packs, err := v.Client.PackBeside(ctx, p.Plan.From.Digest, p.Plan.Release.Digest)
		done <- answer{packs, err}
	}()
	return func() {
		a := <-done
		switch {
		case cause.Of(a.err).Code == cause.OlderAgent:
			v.notify("no delta pack from %s, so robots download changed chunks in full: the local node is older than this command; restart the node", p.Plan.From.Version)
		case a.err != nil:
			v.notify("no delta pack from %s, so robots download changed chunks in full: %s", p.Plan.From.Version, api.ProblemOf(a.err).Reason)
		case a.packs.Making:
			v.notify("Building a delta pack from %s in the background; robots that are still downloading will use it", a.packs.From)
		default:
			if words := formatPackSavings(a.packs); words != "" {
				v.notify("%s", words)
			}
		}
	}
}

// formatPackSavings returns one line on the traffic that the packs save, or "" if they save none.
func formatPackSavings(packs *node.Packs) string {
	var out []string
	for _, p := range packs.Packs {
		if p.Fetch < p.Wire {
			out = append(out, human.FormatBytes(p.Fetch)+" instead of "+human.FormatBytes(p.Wire)+human.VariantSuffix(p.Variant))
		}
	}
	if len(out) == 0 {
		return ""
	}
	return "Delta update: robots on " + packs.From + " download " + strings.Join(out, ", ")
}

// proposeStart signs the plan and the intent to start it, and returns when the rollout has begun.
func (v *Operator) proposeStart(ctx context.Context, p *Draft) (*node.RolloutView, error) {
	plan, err := v.SignPlan(p)
	if err != nil {
		return nil, err
	}
	s := &rollout.Start{Plan: plan, Release: p.doc, Extract: p.extract}
	if p.Plan.From.Counter > p.Plan.Release.Counter {
		if _, s.From, err = v.FetchRelease(ctx, p.Plan.From); err != nil {
			return nil, err
		}
	}
	if err := v.reinstate(ctx, p.Plan); err != nil {
		return nil, err
	}
	in := rollout.Intent{Verb: rollout.VerbStart, Plan: p.sealed.Digest(), Extract: p.extract.Digest()}
	err = v.signIntent(in, func(signed []byte) error {
		s.Intent = signed
		_, err := v.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: s})
		return err
	})
	if err != nil {
		return nil, v.explainLostRace(ctx, p, err)
	}
	return v.awaitRollout(ctx, func(r *node.RolloutView) bool { return r.Plan == in.Plan.String() })
}

// explainLostRace improves the error after the swarm has rejected the start of a rollout. If
// another operator's rollout started first, it returns an error that names that operator. Otherwise
// it returns the given error unchanged.
func (v *Operator) explainLostRace(ctx context.Context, p *Draft, refusal error) error {
	if len(v.Trust.Operator().Keys) == 1 || api.ProblemOf(refusal).Code != api.Refused {
		return refusal
	}
	short, cancel := context.WithTimeout(ctx, 3*time.Second) // the agent learns of the rollout later than the voters
	defer cancel()
	theirs := func(r *node.RolloutView) bool { return !r.Final && LatestRollout(v.Status, r.ID) == nil }
	if _, err := v.awaitRollout(short, theirs); err != nil || v.Refresh(ctx) != nil {
		return refusal
	}
	return cmp.Or(v.CheckCanStart(p.Plan.Component, false), refusal)
}

// awaitRollout waits until the local node reports a rollout that satisfies the given predicate.
func (v *Operator) awaitRollout(ctx context.Context, is func(*node.RolloutView) bool) (*node.RolloutView, error) {
	for s, err := range v.Client.Watch(ctx) {
		if err != nil {
			return nil, err
		}
		if s.Rollout != nil && is(s.Rollout) {
			return s.Rollout, nil
		}
		for i := range s.Beside {
			if is(&s.Beside[i]) {
				return &s.Beside[i], nil
			}
		}
	}
	return nil, ended(ctx, decisionNotReceived)
}
