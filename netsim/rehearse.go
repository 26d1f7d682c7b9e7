package netsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// RehearsalJudges is the disclaimer in the signed result of a rehearsal. The result enters the
// replicated log, so its summary keeps this wording.
const RehearsalJudges = "it judges the plan and the network, not the release's own code"

// ErrRehearsal is wrapped by errors about a plan, release and scenario that do not match.
var ErrRehearsal = errors.New("netsim: rehearsal")

// placeholderVersion names the release that robots start with if the plan has no From release.
const placeholderVersion = "before"

// Rehearsal derives from s a scenario that rolls out release r under plan p. Run it with
// Options.Plan set to p.
//
// The scenario keeps the world, robots and faults of s, and uses the image sizes of r. References
// to the first release of the component in s become references to the plan's From release.
// References to its other releases become references to r, and other rollouts of the component are
// removed. The simulated r is always healthy, because its code does not run.
//
// The share of the image that robots already have is taken from the component's last release in s.
// If there is none, the share is zero, which is the worst case. Rehearsal returns an error wrapping
// ErrRehearsal if no robot of s could run r.
func Rehearsal(s *scenario.Scenario, p *rollout.Plan, r *manifest.Release) (*scenario.Scenario, error) {
	if p.Component == fleetconfig.Component {
		return nil, fmt.Errorf("%w: a plan for settings cannot be rehearsed, because its values are for real robots; describe the settings in a scenario, and use netsim run", ErrRehearsal)
	}
	c := s.Clone()
	from := scenario.Release{Component: p.Component, Version: p.From.Version}
	from.Version = cmp.Or(from.Version, placeholderVersion)
	to := scenario.Release{Component: p.Component, Version: r.Version, Behaviour: scenario.Behaviour{Kind: scenario.OK}}
	if from.Version == to.Version {
		return nil, fmt.Errorf("%w: the plan changes nothing, because %s is both its old and its new release", ErrRehearsal, to.Ref())
	}
	variants, largest, err := variantsFor(c, r)
	if err != nil {
		return nil, err
	}
	to.Variants, to.Size = variants, largest
	from.Size, from.Behaviour = largest, to.Behaviour
	from.Installed = slices.ContainsFunc(c.Releases, func(r scenario.Release) bool { return r.Component == p.Component && r.Installed })
	c.Releases, to.Shared = otherReleases(c.Releases, p.Component)
	c.Releases = append(c.Releases, from, to)
	rename(c, s, p.Component, from.Ref(), to.Ref())
	keepOneShip(c, p.Component, to.Ref())
	expectEverywhere(c, p.Component, to.Ref())
	c.Duration = max(c.Duration, min(rehearsalDuration(p, len(c.Machines())), 30*24*time.Hour))
	c.Defaults()
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRehearsal, err)
	}
	return c, nil
}

// variantsFor returns the variants of r for the models in s, and the size of the largest image.
func variantsFor(s *scenario.Scenario, r *manifest.Release) (list []scenario.Variant, largest scenario.Bytes, err error) {
	for i := range s.Fleet {
		g := &s.Fleet[i]
		v := variantFor(g, r)
		if v == nil {
			continue
		}
		size := max(scenario.Bytes(v.Bytes), 1<<10) // the minimum size in a scenario
		largest = max(largest, size)
		if at := slices.IndexFunc(list, func(x scenario.Variant) bool { return x.Model == g.Model }); at >= 0 {
			list[at].Size = new(max(*list[at].Size, size))
			continue
		}
		list = append(list, scenario.Variant{Model: g.Model, Size: &size})
	}
	if len(list) == 0 {
		return nil, 0, fmt.Errorf("%w: %s has no variant for any robot group of scenario %s: its variants require %s", ErrRehearsal, r.Version, s.Name, describeVariants(r))
	}
	return list, largest, nil
}

// variantFor returns the variant that the robots of g would get, or nil. If g has no platform label
// and several variants differ only by platform, it returns the variant with the largest image.
func variantFor(g *scenario.Group, r *manifest.Release) (best *manifest.Variant) {
	for i := range r.Variants {
		v, fits := &r.Variants[i], true
		for k, want := range v.Match {
			has, said := g.Labels[k]
			if k == "model" {
				has, said = g.Model, true
			}
			fits = fits && (has == want || k == "platform" && !said)
		}
		if fits && (best == nil || v.Bytes > best.Bytes) {
			best = v
		}
	}
	return best
}

// describeVariants lists the labels of each variant, as in "model=a site=north, or model=b".
func describeVariants(r *manifest.Release) string {
	var each []string
	for i := range r.Variants {
		var labels []string
		for k, v := range r.Variants[i].Match {
			labels = append(labels, k+"="+v)
		}
		slices.Sort(labels)
		each = append(each, strings.Join(labels, " "))
	}
	return strings.Join(each, ", or ")
}

// otherReleases returns the releases that do not belong to the given component. It also returns the
// Shared value of that component's last release, which is the fraction of the image that is
// unchanged from the previous release.
func otherReleases(all []scenario.Release, component string) (rest []scenario.Release, shared scenario.Share) {
	for _, r := range all {
		if r.Component == component {
			shared = r.Shared
		} else {
			rest = append(rest, r)
		}
	}
	return rest, shared
}

// rename replaces references to the component's releases in scenario c, which is a copy of s.
// References to the first release are replaced by the argument from. References to all other
// releases are replaced by the argument to.
func rename(c, s *scenario.Scenario, component string, from, to scenario.Ref) {
	names := map[scenario.Ref]scenario.Ref{}
	for i := range s.Releases {
		if r := &s.Releases[i]; r.Component == component {
			names[r.Ref()] = to
			if len(names) == 1 {
				names[r.Ref()] = from
			}
		}
	}
	anew := func(r *scenario.Ref) {
		if n, ok := names[*r]; ok {
			*r = n
		}
	}
	strict.Each(c, func(_ string, r *scenario.Ref) { anew(r) })
	strict.Each(c, func(_ string, x *scenario.Condition) { anew(&x.Release) })
	strict.Each(c, func(_ string, x *scenario.Word) { anew(&x.Release) })
	strict.Each(c, func(_ string, x *scenario.Pick) {
		for _, terms := range [][]scenario.Term{x.Of, x.But} {
			for i := range terms {
				if ref := scenario.Ref(terms[i].Value); terms[i].Key == "running" {
					anew(&ref)
					terms[i].Value = string(ref)
				}
			}
		}
	})
}

// keepOneShip edits the story of c so that exactly one step starts a rollout of the component. It
// also removes the steps that publish the component, and all rollback steps.
func keepOneShip(c *scenario.Scenario, component string, to scenario.Ref) {
	ship, shipped := &scenario.Ship{Version: to}, false
	strict.Fill(ship)
	var story []scenario.Step
	for _, st := range c.Story {
		switch ships := st.Ship != nil && isOfComponent(st.Ship.Version, component); {
		case ships && shipped, st.Rollback != nil, st.Publish != nil && isOfComponent(*st.Publish, component):
			continue
		case ships:
			st.Ship, shipped = ship, true
		}
		story = append(story, st)
	}
	if c.Story = story; !shipped {
		c.Story = append(story, scenario.Step{After: &scenario.Condition{Event: scenario.Joined}, Ship: ship})
	}
}

func isOfComponent(name scenario.Ref, component string) bool {
	c, _ := name.Split()
	return c == component
}

// expectEverywhere makes scenario c expect the release on every robot and check all invariants.
// Both are needed because the run's signed report lets a real rollout pass its sim stage.
// Invariants that the scenario lists under "except" stay unchecked. Expectations about the outcome
// of the original releases are dropped.
func expectEverywhere(c *scenario.Scenario, component string, to scenario.Ref) {
	e := &c.Expect
	e.Safety = []string{"all"}
	e.Active = append(slices.DeleteFunc(e.Active, func(r scenario.Ref) bool { return isOfComponent(r, component) }), to)
	e.Reverted, e.Holds, e.Says, e.Untouched, e.AtOnce = nil, "", "", nil, 0
}

// rehearsalDuration returns a run duration that is long enough for a successful rollout of p. It
// adds up the soak times, the time that the canaries need to accumulate the required running time
// (exposure), and an allowance for installing in each stage. It returns twice that sum.
func rehearsalDuration(p *rollout.Plan, robots int) time.Duration {
	canaries := max(uint64(p.CanaryMin), uint64(robots)*uint64(p.CanaryPermille)/1000, 1)
	exposure := time.Duration(p.CanaryGate.ExposureSeconds/canaries) * time.Second
	installs := time.Duration(len(p.Waves)+2) * min(time.Duration(p.InstallDeadlineSeconds)*time.Second, 10*time.Minute)
	return 2 * (report.SoakTime(p) + exposure + installs).Round(time.Minute)
}

// rehearsedPlan adapts the rehearsed plan to the simulated swarm and release. It removes the
// transfer conditions, because simulated robots never report that they are charging or stationary.
// It also removes the update window, because a run does not start at the real time of day.
func (w *World) rehearsedPlan(r *release) *rollout.Plan {
	p := *w.rehearsed
	p.Swarm, p.Release = w.swarm, r.Ref()
	t := p.Transfer
	t.OnlyWhen = 0
	p.Limit(t)
	p.Restrict(window.Window{})
	life := p.Expires - p.Created
	p.Created = time.Now().Unix()
	p.Expires = p.Created + life
	return &p
}

// rehearsedChoice maps a plan's robot selection to a simulated swarm, which has different robots.
// It keeps the number of named canaries and the number of robots that switch together. The result
// includes all robots and does not replace another rollout.
func rehearsedChoice(c rollout.Choice, r *member.Roster, generation uint32) (out rollout.Choice) {
	robots := r.Robots()
	for i, m := range robots {
		switch at := int(m.Index); {
		case i < c.First.Count():
			out.First = out.First.With(at)
		case len(robots)-i <= c.Together.Count():
			out.Together = out.Together.With(at)
		}
	}
	if !out.IsZero() {
		out.Generation = generation
	}
	return out
}

// isRehearsed reports whether r represents the release of the rehearsed plan.
func (w *World) isRehearsed(r *release) bool {
	return w.rehearsed != nil && w.rehearsed.Component == r.Component && w.rehearsed.Release.Version == r.Version
}

// openGates submits passing reports for the simulation (sim) and hardware-in-the-loop (hil) stages,
// if the rehearsed plan has them.
func (o *operator) openGates(ctx context.Context, r *release) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	for _, s := range []struct {
		wanted bool
		stage  order.Stage
	}{{o.w.rehearsed.Sim, order.Sim}, {o.w.rehearsed.HIL, order.HIL}} {
		if !s.wanted {
			continue
		}
		rep := rollout.Report{Format: rollout.ReportFormat, Stage: s.stage, Release: r.Digest(), Passed: true, By: "rehearsal", Runs: 1}
		e := rep.Seal(envelope.TrustScope(n.View().Trust.Root())).Sign(o.key)
		err := n.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindReport, Report: e.Encode()})
		if err != nil && !errors.Is(err, rollout.ErrOldNews) {
			return fmt.Errorf("report on stage %s: %w", s.stage, err)
		}
	}
	return nil
}
