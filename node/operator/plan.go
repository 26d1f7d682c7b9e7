package operator

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A Draft is a rollout plan that has been checked against the swarm. Pass it to [Operator.Start].
type Draft struct {
	Plan    *rollout.Plan
	Release *manifest.Release
	Preview *rollout.Preview // the stages and their robots
	Cost    Cost
	// Undeliverable is the result of [Operator.DeliveryWarning]. [Draft.Warnings] includes it.
	Undeliverable string
	// Packages groups the robots by their system packages. It is empty if the release records none.
	Packages []PackageGroup

	sealed    *envelope.Envelope // nil until the plan is signed
	doc       []byte             // the encoded release
	extract   rollout.Extract
	selection Selection
	star      string // the .star file, while the release is not published
	repeats   bool   // the draft comes from Replan

	offline       []string    // robots of the plan that are offline
	ignoresPins   member.Set  // pinned robots that may be too old to respect pins
	unmet         []unmetNeed // dependencies of the release that some robots lack
	unready       member.Set  // robots that lack a dependency or disk space; they update last
	stuck         member.Set  // robots whose missing dependency will not arrive automatically
	uninformative member.Set  // robots that cannot test the settings that the plan rolls out
	diskSpace     node.Room   // free disk space; zero until the robots have been queried
	facts         *node.Facts // nil until the robots have been queried
	packages      packageSurvey
	measured      *knownMetrics // nil unless the plan watches metrics
}

// A PlanRequest describes the rollout to plan. Exactly one of Version, File and Signed must be set.
type PlanRequest struct {
	// Plan holds the parameters, such as those of [rollout.DefaultPlan]. Operator.Plan fills in the
	// swarm, the releases and the robots. A plan without dates starts now and expires in two weeks.
	// Plan is required.
	Plan *rollout.Plan
	// Version is a published version of Plan.Component.
	Version string
	// File is a .star file whose release is not published yet; see [StartOptions.Publish].
	File string
	// Signed is the envelope that [rollout.OpenPlan] returned with Plan. The plan is not changed.
	Signed *envelope.Envelope

	Selection Selection
}

// planLife is the validity period of a plan without dates.
const planLife = 14 * 24 * time.Hour

// Plan assigns the robots to stages, estimates the transfer, and rejects a plan that cannot succeed in
// this swarm. It signs nothing.
func (v *Operator) Plan(ctx context.Context, q PlanRequest) (*Draft, error) {
	if q.Plan == nil {
		return nil, errors.New("operator: PlanRequest.Plan is required; start from rollout.DefaultPlan")
	}
	if err := v.CheckBootstrapped(); err != nil {
		return nil, err
	}
	plan := q.Plan
	p := &Draft{Plan: plan, selection: q.Selection, sealed: q.Signed, star: q.File}
	if q.Signed != nil {
		return completeDraft(ctx, v, p)
	}
	if plan.Created == 0 {
		plan.Created, plan.Expires = time.Now().Unix(), time.Now().Add(planLife).Unix()
		rand.Read(plan.Seed[:])
	}
	plan.Swarm = v.Status.Swarm
	if q.File != "" {
		b, err := bundle.Open(q.File)
		if err != nil {
			return nil, err
		}
		defer b.Close() //nolint:errcheck // open for reading only
		p.Release = b.Release()
		plan.Component, plan.Release, plan.From = p.Release.Component, p.Release.Ref(), v.Swarm().Active(p.Release.Component)
		return checkDraft(ctx, v, p)
	}
	l, err := v.FindRelease(plan.Component, q.Version)
	if err != nil {
		return nil, err
	}
	plan.Release, plan.From = l.Ref, v.Swarm().Active(plan.Component)
	if err := v.checkNotActive(plan); err != nil {
		return nil, err
	}
	return completeDraft(ctx, v, p)
}

// Replan returns a draft for the plan given as next, which repeats the plan of an earlier rollout.
// It keeps the earlier canaries if possible, and reports whether it did. It skips the checks that
// the earlier plan has passed.
func (v *Operator) Replan(ctx context.Context, earlier, next *rollout.Plan) (p *Draft, sameCanaries bool, err error) {
	p = &Draft{Plan: next, repeats: true}
	if p.Release, p.doc, err = v.FetchRelease(ctx, next.Release); err != nil {
		return nil, false, err
	}
	if p.extract, err = rollout.NewExtract(next, p.Release, v.Roster, v.RosterRef, v.Trust.Ref().Digest); err != nil {
		return nil, false, err
	}
	voters := v.Swarm().Voters()
	sameCanaries = (&Planner{Swarm: v.Swarm()}).keepCanaries(next, p.extract, rollout.Canaries(earlier, p.extract, voters))
	p.Preview, err = rollout.NewPreview(next, p.extract, voters)
	return p, sameCanaries, err
}

// SignPlan signs the draft's plan, unless it is already signed, and returns the encoded envelope.
func (v *Operator) SignPlan(p *Draft) ([]byte, error) {
	if p.sealed == nil {
		key, err := v.signer()
		if err != nil {
			return nil, err
		}
		sealed := p.Plan.Seal()
		if err := sealed.SignWith(key); err != nil {
			return nil, err
		}
		p.sealed = sealed
	}
	return p.sealed.Encode(), nil
}

// completeDraft fetches the signed release, and then calls checkDraft.
func completeDraft(ctx context.Context, v *Operator, p *Draft) (*Draft, error) {
	var err error
	if p.Release, p.doc, err = v.FetchRelease(ctx, p.Plan.Release); err != nil {
		return nil, err
	}
	return checkDraft(ctx, v, p)
}

// checkDraft fills in the draft's roster extract (its copy of the roster data), preview and cost.
// It rejects a plan that cannot succeed.
func checkDraft(ctx context.Context, v *Operator, p *Draft) (*Draft, error) {
	if err := p.queryRobots(ctx, v); err != nil {
		return nil, err
	}
	all, err := v.Client.Nodes(ctx) // after the queries, which give reports in transit time to arrive
	if err != nil {
		return nil, err
	}
	if err := p.checkAgentComponent(ctx, v, all); err != nil {
		return nil, err
	}
	if p.Plan.Release.Counter > p.Plan.From.Counter { // a downgrade does not wait for dependencies
		p.unmet, p.unready, p.stuck = unmetNeeds(v, p.Release, p.withBuiltInReports(all), p.selection.Settings)
	}
	p.markFullDisks(v)
	planner, isNew := p.planner(ctx, v, all), p.Preview == nil && p.sealed == nil
	switch {
	case isNew:
		if err = checkMetricsLevel(len(p.Plan.Metrics) > 0, v.Status); err == nil {
			err = planner.Choose(p.Plan)
		}
	case p.Plan.Choice.Replaces != 0 && p.sealed == nil:
		err = planner.Rebase(p.Plan)
	}
	if err != nil {
		return nil, err
	}

	if err = checkSuccessor(ctx, v, p); err != nil {
		return nil, err
	}
	if p.extract, err = rollout.NewExtract(p.Plan, p.Release, v.Roster, v.RosterRef, v.Trust.Ref().Digest); err != nil {
		return nil, cmp.Or(checkHasTargets(v, p.Release), err)
	}
	if err = v.CheckNeeds(ctx, len(p.Release.Needs)); err != nil {
		return nil, err
	}
	if isNew {
		p.Preview, err = planner.Divide(p.Plan, p.extract)
	} else {
		p.Preview, err = rollout.NewPreview(p.Plan, p.extract, v.Swarm().Voters())
	}
	if err != nil {
		return nil, err
	}
	p.omitIdleTrials()
	p.unmet = restrictToRobots(p.unmet, v.Roster.Names(participants(p.Preview)))
	p.Packages = p.packages.groupsIn(v.Roster, p.Preview)
	p.queryMetrics(ctx, v)
	if err := errors.Join(checkLimits(v, p), checkNeedsSatisfiable(v, p), checkNeedsDelivered(v, p)); err != nil {
		return nil, err
	}
	p.offline, p.uninformative = offlineRobots(all, p.Preview), planner.uninformative(p.Plan.Component)
	p.ignoresPins = robotsIgnoringPins(v.Swarm().Pinned(p.Plan.Component), all)
	p.Cost, err = p.costOf(ctx, v, all)
	return p, err
}

// planner returns the Planner for a draft. The last argument is the local node's view of the
// members.
func (p *Draft) planner(ctx context.Context, v *Operator, all *node.Nodes) *Planner {
	lacking, groups := p.packages.partition()
	return &Planner{
		Swarm: v.Swarm(), Nodes: all.Nodes, Release: p.Release, Selection: p.selection, Unready: p.unready.Union(lacking), Groups: groups,
		PlanOf: func(r *node.RolloutView) (*rollout.Plan, error) { return v.FetchPlan(ctx, r) },
	}
}
