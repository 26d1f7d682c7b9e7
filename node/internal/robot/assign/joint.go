package assign

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/update"
)

// A joint combines the targets of one program and of the settings, so that a program whose release
// and values both change restarts once. See package pair. The script testdata/settings has a case
// for each condition in this file.
type joint struct {
	facts   *Facts
	program *Component

	Assignment // of the program
	goal       goal
	awaited    string // the release for which the settings wait, if they must not switch by themselves
}

// join combines a program's target with the given event for the settings. It starts with the targets
// that each would have alone, and then adapts both to what the program is about to do.
func (f *Facts) join(c *Component, settings update.Event) joint {
	j := joint{facts: f, program: c, goal: f.Settings.goalOf(settings)}
	j.Assignment = f.alone(c, j.goal.release.Counter)
	if j.Undecided() {
		return j
	}
	w, due := j.nextRelease()
	switch {
	case due && j.armedWithoutActiveSettings(w):
		j.Event = awaitingSettings(w) // this ends the request, and the next decision pairs them
	case c.switching():
		j.finishSwitch()
	case !due, j.settlesForActivePair(w):
		j.keepRelease()
	case j.returnsToEarlierPair(w): // the stored override supplies its values
	case c.refusesByHand(w): // the technician's choice stays, and new settings apply to it
	default:
		j.changeRelease(w, settings)
	}
	return j
}

// nextRelease returns the program's target, and whether it is due to be paired with settings. If the
// target's rollout carries settings, those become the goal.
func (j *joint) nextRelease() (w update.Wanted, due bool) {
	w, _ = j.Event.(update.Wanted)
	installable := w.Variant != nil && !w.Unconfigured
	if !installable || w.Kind != update.Rollout {
		return w, installable
	}
	carried := j.facts.carried(w.Release)
	if carried.IsZero() {
		return w, w.MayArm
	}
	if j.goal.due && !w.MayArm { // until the batch opens, other settings may use the spare slot
		w.Unconfigured = true
		j.Event = w
		return w, false
	}
	j.goal = goal{release: carried, due: carried != j.facts.Settings.Committed, allowed: true, carried: true}
	return w, true
}

// returnsToEarlierPair reports whether w is a manual rollback to a release that the program has left together
// with its settings. That release may be unable to run with the present ones.
func (j *joint) returnsToEarlierPair(w update.Wanted) bool {
	s := j.facts.Settings
	had, stored := j.program.Pairs.Overrides.Lookup(w.Release.Digest, s.Linked)
	usable := stored && had.Release.Counter < s.Runs.Counter && !j.facts.Order.Quarantined(had.Release.Digest)
	return w.ByHand && usable && !j.goal.due
}

// refusesByHand reports whether a technician has rolled back the target, and no rollout lifts its ban.
func (c *Component) refusesByHand(w update.Wanted) bool {
	return c.RolledBackByHand && c.hasFailed(w.Release.Digest) && w.Kind != update.Rollout
}

// settlesForActivePair reports whether the target of a completed partial rollout has failed with the
// active settings, while the program still runs the active release. That pair was rolled out, so the
// program need not keep its old values.
func (j *joint) settlesForActivePair(w update.Wanted) bool {
	c, o := j.program, j.facts.Order
	program, settings := o.Component(c.Name), o.Component(j.facts.Settings.Name)
	if w.Kind == update.Rollout || program == nil || settings == nil {
		return false
	}
	offered := c.hasFailed(w.Release.Digest) && c.Pairs.Offered.Release == w.Release.Digest
	failed := offered && slices.Contains(c.Pairs.Failed, c.Values[j.goal.release].Values)
	return failed && program.Active == c.Committed && settings.Active == j.goal.release
}

// armedWithoutActiveSettings reports whether a first install has requested its switch, although settings have
// become active since that it would wait for, or be paired with. It asks pairOrWait, which decides after the
// withdrawal: with any other test, the program could withdraw and repeat its request without end.
func (j *joint) armedWithoutActiveSettings(w update.Wanted) bool {
	c := j.program
	if c.Installed || c.Phase != member.Armed || w.Kind == update.Revert || !j.goal.due || j.goal.rollingOut() {
		return false
	}
	unarmed := *j
	unarmed.pairOrWait(w)
	next, decided := unarmed.Event.(update.Wanted)
	return !decided || next.Unconfigured || unarmed.Prepare != nil && !slices.Equal(unarmed.Prepare.Pairs.Overrides, c.Pairs.Overrides)
}

// finishSwitch leaves the stored pairs alone, because a program's values must not change in a switch.
func (j *joint) finishSwitch() {
	c := j.program
	_, paired := c.Pairs.Overrides.Lookup(c.Release.Digest, j.facts.Settings.Linked)
	if j.programLeads(paired) {
		j.holdSettings(c.Release)
	}
	if w, ok := j.Event.(update.Wanted); ok {
		w.Paired = paired
		j.Event = w
	}
}

// keepRelease removes an override that would keep a program that stays on its release from getting
// its target settings. It also keeps the offered pair up to date.
func (j *joint) keepRelease() {
	c := j.program
	_, leaves := j.Event.(update.Back)
	keepsValues := (c.RolledBackByHand || j.leftUnfinishedPair()) && !j.goal.due // until the next settings
	to, staged := c.Values[j.goal.release]
	if leaves || keepsValues || !staged {
		return
	}

	p, retries := j.facts.Settings.dueRetries(c)
	target := pair.Pair{Release: c.Committed.Digest, Settings: to.Settings}
	_, masked := p.Overrides.Lookup(target.Release, to.Document)
	linked := to.Document == j.facts.Settings.Linked
	if linked {
		p = runningWith(p, target)
	}
	p.Overrides, _ = p.Overrides.Prepare(target, target)
	switch {
	case p.Equal(c.Pairs):
	case !j.facts.Unwritable:
		j.Prepare = &Preparation{Program: c.Name, Retries: retries, Pairs: p, Unmasks: masked, Restart: masked && linked}
	case masked: // otherwise it costs at most one retry, so it must not block a rollback on a full disk
		j.Assignment = Assignment{Rule: PairsUnwritable}
	}
}

// leftUnfinishedPair reports whether the program has fallen back from a release whose rollout has ended
// early, while the robot still has the settings of that rollout. They were never meant for the old release.
func (j *joint) leftUnfinishedPair() bool {
	c, o := j.program, j.facts.Order
	offered := c.Pairs.Offered
	active := o.Component(j.facts.Settings.Name)
	ahead := active == nil || active.Active.Counter < j.goal.release.Counter
	return ahead && offered.Settings.Release == j.goal.release && c.hasFailed(offered.Release) && !o.Quarantined(offered.Release)
}

// changeRelease chooses the settings with which the program switches to w.
func (j *joint) changeRelease(w update.Wanted, settings update.Event) {
	s := j.facts.Settings
	independent := j.independentOfSettings()
	overtakes := j.overtakesSettings(w)
	if independent || overtakes {
		j.goal = goal{release: s.Runs}
	}
	if !j.goal.due && s.awaitedForRetry(j.program, w.Release, settings) {
		j.Event = awaitingSettings(w)
		return
	}
	if overtakes && !independent { // the next decision pairs them, once they are staged
		j.holdSettings(w.Release)
	}
	j.pairOrWait(w)
}

// independentOfSettings reports whether the program and the settings may switch in any order. A
// system image gets new values only with its next boot.
func (j *joint) independentOfSettings() bool {
	return j.program.Installed && !j.program.Restartable && !j.goal.carried
}

// overtakesSettings reports whether w is a rollback that would have to wait for newer settings. It is
// too urgent for that.
func (j *joint) overtakesSettings(w update.Wanted) bool {
	newer := j.goal.due && j.goal.kind != update.Revert
	ready := j.facts.Settings.isStaged(j.goal.release) && j.goal.allowed
	return w.Kind == update.Revert && newer && !ready
}

// pairOrWait prepares the switch to w and the goal, or else names what the program waits for.
func (j *joint) pairOrWait(w update.Wanted) {
	c, s := j.program, j.facts.Settings
	has, readable := c.Values[s.Runs]
	gets, staged := c.Values[j.goal.release]
	awaitsRepair := j.goal.due && w.Kind != update.Revert
	switch {
	case !readable && awaitsRepair:
		j.Event = awaitingSettings(w)
	case !readable: // the driver keeps the values of the last start
	case !staged && s.hasFailed(j.goal.release.Digest):
		j.Event = unconfigured(w, cause.AwaitsComponent, "settings version "+j.goal.release.Version+", which did not install")
	case !staged:
		j.Event = awaitingSettings(w)
		j.holdSettings(w.Release)
	case c.Testing: // the result of that trial decides
		j.Event = awaitingSettings(w)
	case len(gets.MissingSecrets) > 0:
		j.Event = unconfigured(w, cause.AwaitsSecrets, strings.Join(gets.MissingSecrets, ", "))
		if j.goal.rollingOut() {
			j.holdSettings(w.Release)
		}
	default:
		from := pair.Pair{Release: c.Committed.Digest, Settings: has.Settings}
		j.switchPair(w, from, pair.Pair{Release: w.Release.Digest, Settings: gets.Settings})
	}
}

// switchPair prepares a switch between two pairs whose values are on the robot.
func (j *joint) switchPair(w update.Wanted, from, to pair.Pair) {
	c := j.program
	p := &Preparation{Program: c.Name, Pairs: c.Pairs}
	p.Pairs.Overrides, w.Paired = c.Pairs.Overrides.Prepare(from, to)
	if p.Pairs.Equal(c.Pairs) && w.MayArm { // a retry may start a switch, so the overrides are stored first
		p.Pairs, p.Retries = j.facts.Settings.offer(c, from, to)
	}
	j.Event = w
	switch {
	case p.Pairs.Equal(c.Pairs):
	case !j.facts.Unwritable:
		j.Prepare = p
	case w.Kind == update.Revert: // a rollback proceeds on a full disk
		return
	default:
		j.Assignment = Assignment{Rule: PairsUnwritable}
		return
	}
	j.orderSwitches(w)
}

// orderSwitches decides whether the program, the settings or neither must wait for the other.
func (j *joint) orderSwitches(w update.Wanted) {
	failed := j.program.hasFailed(w.Release.Digest)
	switch {
	case w.Paired && !j.goal.allowed:
		j.Event = awaitingSettings(w)
		j.holdSettings(w.Release)
	case failed && j.facts.Settings.Restarts: // other programs need the settings
	case j.programLeads(w.Paired):
		j.holdSettings(w.Release)
		if failed {
			j.awaited += ", which failed here with these values"
		}
	}
}

// programLeads reports whether the settings must wait for the trial of the program's next release.
// The argument is true if that release gets other values.
func (j *joint) programLeads(paired bool) bool {
	if j.program.Installed {
		return paired
	}
	return j.goal.rollingOut() // or else the robot would pass as a canary without running a program
}

// holdSettings makes the settings wait until the program has switched to a release.
func (j *joint) holdSettings(release manifest.Ref) {
	j.awaited = j.program.Name + " " + release.Version
}

// unconfigured keeps a release from being staged, and gives the cause.
func unconfigured(w update.Wanted, code cause.Code, detail string) update.Wanted {
	w.Unconfigured, w.WaitsCode, w.Waits = true, code, detail
	return w
}
