package assign

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/update"
)

// A Decision holds the assignment of each component, by its name.
type Decision map[string]Assignment

// An Assignment is the decision for one component. If Missing or Prepare is set, the driver carries out
// that step and decides again. Only then may it send Event.
type Assignment struct {
	Rule Rule
	// Event is for the component's state machine. If it is nil, the component continues as before, and
	// Reason may explain why.
	Event  update.Event
	Reason string

	Missing Document
	Prepare *Preparation
	// Window, if not nil, is the update window of the plan that governs the switch. The robot keeps it,
	// because later orders may not name that plan.
	Window *window.Window
}

// A Document names either a release or a plan.
type Document struct {
	Release manifest.Ref
	Plan    manifest.Digest
}

// Digest returns the digest of the document, or zero if d names none.
func (d Document) Digest() manifest.Digest {
	if d.Plan.IsZero() {
		return d.Release.Digest
	}
	return d.Plan
}

// A Preparation changes the stored pairs of one program. The driver sends the retries first.
type Preparation struct {
	Program string
	Retries []Retry
	Pairs   pair.State
	// Unmasks is true if the committed release loses an override. If Restart is also true, the program must
	// restart to get the linked values.
	Unmasks, Restart bool
}

// A Retry lifts a component's ban on a release that has failed.
type Retry struct {
	Component string
	update.Retry
}

// Undecided reports whether the robot cannot determine the target now, and should try again soon.
func (a Assignment) Undecided() bool {
	return a.Rule == MissingDocument || a.Rule == NoUpgradePath || a.Rule == PairsUnwritable
}

func missing(d Document) Assignment { return Assignment{Rule: MissingDocument, Missing: d} }

func unwanted(rule Rule, reason string) Assignment {
	return Assignment{Rule: rule, Event: update.Unwanted{Reason: reason}}
}

// Decide returns what each component of the robot should run. It does not modify f.
func Decide(f *Facts) Decision {
	d := Decision{}
	for _, c := range f.components() {
		if f.Course(c.Standing).Frozen {
			d[c.Name] = f.frozen(c)
		} else {
			d[c.Name] = f.continued(c, f.withWindow(c, withObstacle(c, f.combined(c))))
		}
	}
	return d
}

// frozen keeps a component from preparing a release or retrying an update. A trial continues, unless the
// swarm has rolled back its release.
func (f *Facts) frozen(c *Component) Assignment {
	onTrial := c.Standing
	onTrial.Runs = c.Release
	switch {
	case c.Phase == member.Trial && !f.Course(onTrial).Frozen:
		return unwanted(Rollback, "the release on trial was rolled back")
	case c.Phase == member.Trial, c.Phase == member.Reverting:
		return Assignment{Rule: Frozen}
	}
	return unwanted(Frozen, FrozenPrefix+f.HaltReason+f.Alarm)
}

// combined returns the assignment of a component, given those of the programs and of their settings.
func (f *Facts) combined(c *Component) Assignment {
	switch {
	case !f.Configurable, c == f.Agent, f.Order == nil, f.outdated(), f.Order.Component(fleetconfig.Component) == nil:
		return f.alone(c, 0)
	case f.Settings == nil: // the robot decides again once it has created that component
		a := f.alone(c, 0)
		if w, ok := a.Event.(update.Wanted); ok && w.Kind != update.Revert {
			a.Event = awaitingSettings(w)
		}
		return a
	case c == &f.Settings.Component:
		return f.settings()
	}
	return f.program(c)
}

// withObstacle names the rule that keeps a component from its target, if there is one.
func withObstacle(c *Component, a Assignment) Assignment {
	switch w, ok := a.Event.(update.Wanted); {
	case !ok:
	case w.WaitsCode == cause.MissingComponent, w.WaitsCode == cause.AwaitsComponent:
		a.Rule = AwaitsComponent
	case w.Variant == nil:
		a.Rule = NoVariant
	case w.WaitsCode == cause.AwaitsSettings, w.WaitsCode == cause.AwaitsSecrets:
		a.Rule = AwaitsSettings
	case w.WaitsCode == cause.AwaitsProgram:
		a.Rule = AwaitsProgram
	case w.Kind != update.Rollout && !w.ByHand && c.hasFailed(w.Release.Digest): // a new rollout lifts the ban
		a.Rule = FailedHere
	}
	return a
}

// withWindow adds the window of the order's rollout, if that rollout concerns the switch. A robot that
// catches up during a rollout keeps to its window too, unless the rollout is only for other robots. A
// rollback has no window.
func (f *Facts) withWindow(c *Component, a Assignment) Assignment {
	w, ok := a.Event.(update.Wanted)
	if !ok || w.Kind == update.Revert || f.Order.Level < feature.UpdateWindows {
		return a
	}
	r := f.Order.Rollout
	if r == nil || r.Component != c.Name || r.Status.Final() && r.Release.Digest != w.Release.Digest {
		return a
	}
	switch p := f.Plans[r.Plan]; {
	case p == nil && !f.doesWithout(r.Plan):
		return missing(Document{Plan: r.Plan})
	case p != nil && includes(p, c.Robot):
		a.Window = &p.Window
	}
	return a
}

// includes reports whether a plan is for a robot, and not only for other robots.
func includes(p *rollout.Plan, robot member.Index) bool {
	return len(p.Choice.Only) == 0 || p.Choice.Only.Has(int(robot))
}

// doesWithout reports whether the robot uses the defaults in place of a plan. An outdated build may be
// unable to read the plan that updates it.
func (f *Facts) doesWithout(plan manifest.Digest) bool {
	return f.outdated() && f.Unavailable[plan] != nil
}

// continued keeps a download or a trial going during concurrent rollouts. An order shows only one rollout,
// and so seems to cancel the updates of the others.
func (f *Facts) continued(c *Component, a Assignment) Assignment {
	if _, cancels := a.Event.(update.Unwanted); !cancels || !rollout.GoesOn(f.Order, c.Name, c.Release) {
		return a
	}
	switch {
	case c.Phase == member.Trial || c.Phase == member.Reverting:
		a.Rule, a.Event, a.Reason = Concurrent, nil, "it is taking part in a concurrent rollout"
	case c.Phase >= member.Fetching && c.Phase <= member.Armed && c.Last.Release == c.Release:
		w := c.Last
		w.MayArm = false
		a.Rule, a.Event = Concurrent, w
	}
	return a
}
