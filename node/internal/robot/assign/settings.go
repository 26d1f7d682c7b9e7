package assign

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// A goal is the release of the settings that a program should switch to.
type goal struct {
	release manifest.Ref // zero for no settings
	due     bool         // it differs from the committed release, and the robot should take it
	allowed bool         // the robot may switch now
	carried bool         // the rollout of the program's release carries it
	kind    update.Kind
}

// rollingOut reports whether the goal is due in a rollout of its own, or in the rollout of a program.
func (g goal) rollingOut() bool { return g.due && g.kind == update.Rollout }

// goalOf converts the event for the settings. Settings that the robot cannot install are not due.
func (s *Settings) goalOf(e update.Event) goal {
	switch w := e.(type) {
	case update.Back:
		return goal{due: true, allowed: true, kind: update.Revert}
	case update.Wanted:
		if w.Variant != nil && w.Waits == "" && (w.MayArm || w.Kind != update.Rollout) && (s.isStaged(w.Release) || !s.hasFailed(w.Release.Digest)) {
			return goal{release: w.Release, due: w.Release != s.Committed, allowed: w.MayArm, kind: w.Kind}
		}
	}
	return goal{release: s.Runs}
}

func (s *Settings) isStaged(release manifest.Ref) bool { return slices.Contains(s.Staged, release) }

// settingsTarget returns the assignment that the order implies for the settings. If a program has already
// committed a release with newer settings, it names those.
func (f *Facts) settingsTarget() Assignment {
	s := f.Settings
	a, newest := f.alone(&s.Component, 0), s.Runs
	if a.Undecided() {
		return a
	}
	if w, ok := a.Event.(update.Wanted); ok && (w.MayArm || w.Kind != update.Rollout) {
		newest = w.Release
	}
	for _, ahead := range s.Ahead {
		if ahead.Counter > newest.Counter && !f.Order.Quarantined(ahead.Digest) {
			return f.towards(&s.Component, FollowsProgram, rollout.Target{Cause: rollout.InRollout, Release: ahead, May: rollout.MayArm}, 0)
		}
	}
	return a
}

// settings returns the assignment of the settings. They wait while a program switches to them, and until
// the pairs of all programs are stored.
func (f *Facts) settings() Assignment {
	s, target := f.Settings, f.settingsTarget()
	if target.Undecided() {
		return target
	}
	a, awaited := target, ""
	var prepare *Preparation
	for _, c := range f.Programs {
		j := f.join(c, target.Event)
		if j.Undecided() {
			return j.Assignment
		}
		if j.goal.carried && j.goal.due && s.Phase != member.Trial {
			t := rollout.Target{Cause: rollout.InRollout, Release: j.goal.release, May: rollout.MayFetch}
			if a = f.towards(&s.Component, Carried, t, 0); a.Undecided() {
				return a
			}
		}
		awaited, prepare = cmp.Or(j.awaited, awaited), cmp.Or(prepare, j.Prepare)
	}
	if w, ok := a.Event.(update.Wanted); ok {
		if awaited != "" && w.Waits == "" {
			w.WaitsCode, w.Waits = cause.AwaitsProgram, awaited
		}
		if !s.Restarts && (slices.Contains(s.Ahead, w.Release) || f.changesNoValue(w.Release)) { // the programs have passed their trials with them
			w.MinHealthy = time.Second
		}
		a.Event = w
	}
	a.Prepare = prepare
	return a
}

// changesNoValue reports whether a staged release of the settings gives each program the values that it has in
// the committed one.
func (f *Facts) changesNoValue(release manifest.Ref) bool {
	return slices.Contains(f.Settings.Staged, release) && !slices.ContainsFunc(f.Programs, func(c *Component) bool {
		was, wasKnown := c.Values[f.Settings.Runs]
		is, known := c.Values[release]
		return !wasKnown || !known || was.Values != is.Values
	})
}

// program returns the assignment of a program on a robot with settings. A rollback needs the documents of
// the settings only if they may switch with it, and proceeds without them if they are unavailable.
func (f *Facts) program(c *Component) Assignment {
	s, target := f.Settings, f.settingsTarget()
	if !target.Undecided() {
		return f.join(c, target.Event).Assignment
	}
	switch course := f.Course(s.Standing); {
	case f.Course(c.Standing).Cause != rollout.GoingBack:
		return target
	case target.Rule != MissingDocument || f.Unavailable[target.Missing.Digest()] != nil:
		return f.alone(c, 0)
	case course.Cause == rollout.GoingBack || s.isStaged(course.Release) || len(s.Ahead) > 0:
		return target
	}
	return f.join(c, nil).Assignment
}

// awaitingSettings makes a program wait until the settings of its next release are on the robot.
func awaitingSettings(w update.Wanted) update.Wanted {
	if w.Unconfigured = true; w.Waits == "" {
		w.WaitsCode, w.Waits = cause.AwaitsSettings, "its settings"
	}
	return w
}
