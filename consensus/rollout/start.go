package rollout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// start begins a rollout if the operator's plan and intent are valid in the current state.
func (s *State) start(d *Start) error {
	in, keys, err := s.openIntent(d.Intent)
	if err != nil {
		return err
	}
	plan, env, err := OpenPlan(d.Plan, s.Swarm, s.Roles.Plan)
	if err != nil {
		return err
	}
	if !plan.Settings.IsZero() && s.Level < feature.CarriedSettings {
		return fmt.Errorf("%w: rolling out a release together with settings requires feature level %d, but the swarm is at level %d", ErrImpossible, feature.CarriedSettings, s.Level)
	}
	if plan.Format >= IntermittentPlanFormat && s.Level < feature.OfflinePlanRules {
		return fmt.Errorf("%w: the plan's rules for offline robots require feature level %d, but the swarm is at level %d", ErrImpossible, feature.OfflinePlanRules, s.Level)
	}
	if in.Verb != VerbStart || in.Plan != env.Digest() {
		return fmt.Errorf("%w: the %s command does not refer to plan %s", ErrDecision, in.Verb, env.Digest().Short())
	}
	if got := d.Extract.Digest(); got != in.Extract {
		return fmt.Errorf("%w: the rollout's robot list has digest %s, but the operator signed digest %s", ErrDecision, got.Short(), in.Extract.Short())
	}
	rel, err := decodeAs(d.Release, plan.Release, plan.Component)
	if err != nil {
		return err
	}
	if err := s.mayStart(plan, rel, d.From); err != nil {
		return err
	}
	if err := errors.Join(d.Extract.check(plan, rel, s), s.mayChoose(&plan.Choice, &d.Extract)); err != nil {
		return err
	}
	if err := s.recordCounter(keys, in.Counter); err != nil {
		return err
	}
	return s.open(plan, env.Digest(), rel, d.Extract)
}

// decodeAs parses an encoded release and checks that it is the one that ref names.
func decodeAs(data []byte, ref manifest.Ref, component string) (*manifest.Release, error) {
	if manifest.Sum(data) != ref.Digest {
		return nil, fmt.Errorf("%w: the attached release is not %s", ErrDecision, ref)
	}
	rel, err := manifest.DecodeRelease(data)
	if err != nil {
		return nil, err
	}
	if rel.Ref() != ref || rel.Component != component {
		return nil, fmt.Errorf("%w: %s does not match the attached release %s %s (release counter %d)", ErrDecision, ref, rel.Component, rel.Version, rel.Counter)
	}
	return rel, nil
}

// mayStart returns an error that names the rule which prevents p from starting, or nil.
func (s *State) mayStart(p *Plan, rel *manifest.Release, from []byte) error {
	if err := s.mayStartConcurrently(p); err != nil {
		return err
	}
	if !p.Transfer.IsZero() && s.Level < feature.TransferLimits {
		return fmt.Errorf("%w: transfer limits require feature level %d, but the swarm is at level %d; remove --max-rate and --only-when", ErrImpossible, feature.TransferLimits, s.Level)
	}
	if len(p.Metrics) > 0 && s.Level < feature.MetricComparisons {
		return fmt.Errorf("%w: comparing metrics requires feature level %d, but the swarm is at level %d", ErrImpossible, feature.MetricComparisons, s.Level)
	}
	if !p.Window.IsZero() && s.Level < feature.UpdateWindows {
		return fmt.Errorf("%w: an update window requires feature level %d, but the swarm is at level %d", ErrImpossible, feature.UpdateWindows, s.Level)
	}
	if rel.Format > manifest.PlainReleaseFormat && s.Level < feature.Dependencies {
		return fmt.Errorf("%w: a release that depends on other components requires feature level %d, but the swarm is at level %d", ErrImpossible, feature.Dependencies, s.Level)
	}
	if s.Time > p.Expires {
		return fmt.Errorf("%w %s ago; create a new plan", ErrExpired, human.FormatDuration(time.Duration(s.Time-p.Expires)*time.Second))
	}
	active := s.from(p)
	if s.component(p.Component) == nil && len(s.Components) == order.MaxComponents {
		return fmt.Errorf("%w: a swarm supports at most %d components", ErrFull, order.MaxComponents)
	}
	if p.From != active.Active {
		return fmt.Errorf("%w: the plan was created when %s was active, but the active release is now %s; create a new plan", ErrStale, p.From, active.Active)
	}
	if r := s.replaced(p); r != nil && r.Batch > 0 && p.Release.Counter <= r.Plan.Release.Counter {
		return fmt.Errorf("%w: %s cannot replace the newer release %s, which some robots already run; roll back rollout %d first", ErrForbidden, p.Release, r.Plan.Release, r.ID)
	}
	for _, k := range s.Kept {
		if len(p.Choice.Only) == 0 && k.Component == p.Component && k.Counter > p.Release.Counter && s.aboveActive(k) {
			return fmt.Errorf("%w: some robots run a release that is newer than %s and would keep it; first roll back to %s", ErrForbidden, p.Release, active.Active)
		}
	}
	if p.Release.Counter < active.Floor {
		return fmt.Errorf("%w: %s has release counter %d, which is below the security floor (the lowest allowed release counter is %d)", ErrForbidden, p.Release, p.Release.Counter, active.Floor)
	}
	if s.quarantined(p.Release.Digest) && !p.DespiteQuarantine {
		return fmt.Errorf("%w: %s was rolled back and is blocked; ship a fixed release, or use --allow-blocked with --reason", ErrForbidden, p.Release)
	}
	if err := s.mayStartSettings(p); err != nil {
		return err
	}
	if !rel.MayReplace(p.From) {
		return fmt.Errorf("%w: %s can only be installed over %s, but the active release is %s; roll out one of those releases first", ErrForbidden, p.Release, strings.Join(rel.From, ", "), p.From)
	}
	if r := s.replaced(p); r != nil && r.Batch > 0 && !rel.MayReplace(r.Plan.Release) {
		return fmt.Errorf("%w: %s can only be installed over %s, but some robots run %s; roll back rollout %d first", ErrForbidden, p.Release, strings.Join(rel.From, ", "), r.Plan.Release, r.ID)
	}
	if !p.From.IsZero() && p.Release.Counter <= p.From.Counter {
		return cmp.Or(mayDowngrade(p, from), s.checkDowngradeNeeds(p))
	}
	return nil
}

// mayDowngrade checks that the active release lists the plan's older release as a fallback. The
// argument from is the encoded active release.
func mayDowngrade(p *Plan, from []byte) error {
	if len(from) == 0 {
		return fmt.Errorf("%w: %s is not newer than %s (release counters %d and %d); a downgrade request must include the active release", ErrForbidden, p.Release, p.From, p.Release.Counter, p.From.Counter)
	}
	old, err := decodeAs(from, p.From, p.Component)
	if err != nil {
		return err
	}
	if !old.MayFallBackTo(p.Release) {
		return fmt.Errorf("%w: %s is older than %s, which does not list it as a fallback", ErrForbidden, p.Release, p.From)
	}
	return nil
}

// open adds the rollout to the state.
func (s *State) open(p *Plan, plan manifest.Digest, rel *manifest.Release, x Extract) error {
	r := &Rollout{
		ID: s.Rollouts + 1, Plan: *p, PlanDigest: plan, Extract: x, Start: s.Index,
		StartedAt: s.Time, StageAt: s.Clock, BatchAt: s.Clock, Fallbacks: rel.Fallbacks, Floor: rel.SecurityFloor,
	}
	r.Cohorts, r.Bench = cohorts(p, plan, &x, &s.Electorate)
	if len(r.all()) == 0 {
		return fmt.Errorf("%w: no variant of %s matches any robot", ErrImpossible, p.Release)
	}
	if err := r.checkFloors(); err != nil {
		return err
	}
	s.addComponent(p.Component)
	s.unblock(p.Release.Digest)
	s.supersede(p)
	s.Rollouts = r.ID
	s.display(r)
	s.recordPair(p)
	s.recordNeeds(rel.Needs)
	s.awaitNeeds(rel.Needs)
	s.reinstate()
	s.renewLease()
	return errors.Join(s.checkOrderSize(), s.checkStateSize())
}

// checkFloors returns an error for each availability floor that would block its robots for ever.
func (r *Rollout) checkFloors() error {
	var errs []error
	for i, f := range r.Plan.Floors {
		if n := r.Extract.Floors[i].Count(); n > 0 && n <= int(f.MinAvailable) && len(intersect(r.Extract.Floors[i], r.all())) > 0 {
			errs = append(errs, fmt.Errorf("%w: the availability floor keeps %s with %s=%s in service, but the swarm has only %d, so none could update", ErrImpossible, human.Count(int(f.MinAvailable), "robot"), f.Label, f.Value, n))
		} else if t := intersect(intersect(r.Extract.Floors[i], r.all()), r.Plan.Choice.Together).Count(); t > 1 && n-t < int(f.MinAvailable) {
			errs = append(errs, fmt.Errorf("%w: the availability floor keeps %d of %d robots with %s=%s in service, but %d of them must update together", ErrImpossible, f.MinAvailable, n, f.Label, f.Value, t))
		}
	}
	for _, robot := range r.Plan.Choice.Computers {
		if computers := intersect(setOf(robot...), r.all()); len(errs) == 0 && !r.floorsAllow(nil, computers) {
			errs = append(errs, fmt.Errorf("%w: an availability floor keeps one of %s in service, but they are the computers of one robot", ErrImpossible, robots(computers)))
		}
	}
	return errors.Join(errs...)
}

// component returns the component called name, or nil.
func (s *State) component(name string) *order.Component {
	return lists.FirstPointer(s.Components, func(c order.Component) bool { return c.Name == name })
}

// addComponent adds a component without a release, unless it exists.
func (s *State) addComponent(name string) {
	if s.component(name) == nil {
		s.Components = append(s.Components, order.Component{Name: name})
		slices.SortStableFunc(s.Components, func(a, b order.Component) int { return strings.Compare(a.Name, b.Name) })
	}
}

// replaced returns the rollout that p replaces, or nil.
func (s *State) replaced(p *Plan) *Rollout {
	if r := s.unfinishedOf(p.Component); r != nil && r.ID == p.Choice.Replaces && r.Status != order.RollingOff {
		return r
	}
	return nil
}

// from returns the component state that p starts from. p.From must equal the Active release of the
// result. Normally the result is the component's current state. If p replaces a rollout that has
// reached all its robots, p may instead start from that rollout's release. Both starting points are
// accepted because the operator may have made the plan from a slightly outdated order.
func (s *State) from(p *Plan) (active order.Component) {
	if c := s.component(p.Component); c != nil {
		active = *c
	}
	if r := s.replaced(p); r != nil && r.reachedAll() && p.From != active.Active {
		active.Previous, active.Active, active.Floor = active.Active, r.Plan.Release, max(active.Floor, r.Floor)
	}
	return active
}

// reachedAll reports whether r covers the whole swarm and is running its final soak stage.
func (r *Rollout) reachedAll() bool {
	return r.Stage == order.Soak && r.Status == order.Running && len(r.Plan.Choice.Only) == 0
}

// supersede ends the old rollout that plan p replaces. If p starts from the old rollout's release,
// that release becomes active. Otherwise, robots on that release continue to run it until they are
// in a batch again. The old rollout stays in State.Beside as long as any of its robots are
// switching.
func (s *State) supersede(p *Plan) {
	r := s.replaced(p)
	if r == nil {
		return
	}
	if from := s.from(p); from.Active == r.Plan.Release {
		*s.component(p.Component) = from
		s.setFallbacks(p.Component, r.Fallbacks)
		s.dropKept(&from)
		s.activateSettings(&r.Plan)
	} else {
		s.keep(r)
	}
	beside := slices.DeleteFunc(slices.Clone(s.Beside), func(o *Rollout) bool { return o == r })
	switching := s.withRollout(r).switching()
	s.withRollout(r).recallBatch()
	if last := union(switching, r.Recalled); len(last) > 0 {
		s.withRollout(r).hold(ByNext, because(cause.RolloutReplaced, nil))
		r.drainTo(last)
		beside = append(beside, r)
	}
	s.setBeside(beside)
	if s.Rollout == r {
		s.Rollout = nil
	}
}

// drainTo shrinks a replaced rollout to the robots that may still be switching, to keep the state
// small.
func (r *Rollout) drainTo(last member.Set) {
	r.Extract = r.Extract.only(last)
	r.Cohorts = slices.Clone(r.Cohorts)
	for i := range r.Cohorts {
		r.Cohorts[i] = intersect(r.Cohorts[i], last)
	}
	r.Bench, r.Opened = intersect(r.Bench, last), last
	r.Open, r.Deferred, r.Excused, r.Skipped, r.Lapsed = nil, nil, nil, nil, nil
	r.Deferrals = deferrals{}
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return !last.Has(int(rec.Robot)) })
}
