package invariant

import (
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Launch describes the start of a program on a robot that can have settings.
type Launch struct {
	Release manifest.Ref
	Values  map[string]string // the values that the program receives
	// Kept is set if the node has passed no values, so that the driver uses those of the last start.
	Kept bool
	// Settings is the release of the settings that is linked on the robot.
	Settings manifest.Ref
	// Skipped is set if this is the program's first start, and the robot has not tried the values
	// of the swarm's active settings.
	Skipped bool
	// SwitchTakes is how long the robot needs to restart all its programs.
	SwitchTakes time.Duration
	// Restart is set if the same release is still running.
	Restart bool
}

// OnLaunch checks the release and values with which a program starts, and the need for a restart.
func (c *Checker) OnLaunch(p *Payload, l Launch) {
	var list []finding
	if v := p.Robot.LastView(); v != nil {
		list = c.verifiedProblems(p.Robot, v)
	}
	settings := c.settingsOf(p, l.Values)
	c.mu.Lock()
	h := &c.historyOf(p).pairs
	before := h.current()
	// A crashed program may start with new values just before the switch restarts it. That restart is
	// needed to reset its count of exits.
	// If it exits at the instant of a restart, the node cannot know which run has ended.
	overtaken := c.now() < h.restartDue || h.exitedAt != 0 && h.exitedAt == h.startedAt
	h.startedAt = c.now()
	if h.restartDue = 0; !l.Restart && before.release == l.Release && !maps.Equal(l.Values, before.values) {
		h.restartDue = c.now() + time.Second + l.SwitchTakes
	}
	list = append(list, c.checkPair(p, pair{l.Release, l.Values}, settings, l.Settings)...)
	c.reachIf(len(l.Values) > 0, "own-settings")
	c.reachIf(h.joint && len(h.started) > 1, "rolled-out-pairs")
	joint := h.joint && len(settings) > 0 // the link follows or precedes the program
	c.mu.Unlock()
	switch wrong := DifferentValues(l.Values, p.Values(l.Settings)); {
	case l.Kept || len(wrong) > 0 && joint:
	case len(wrong) > 0:
		list = append(list, newFinding("own-settings", "%s starts %s with values of %v that differ from its settings %s", p.Robot.Name, p.Component, wrong, l.Settings.Version))
	case l.Skipped:
		list = append(list, newFinding("own-settings", "%s starts %s for the first time before it has the active settings", p.Robot.Name, p.Component))
	case p.AwaitsSecret():
		list = append(list, newFinding("own-settings", "%s starts %s for the first time before its secrets are sealed for the robot", p.Robot.Name, p.Component))
	}
	if l.Restart && !l.Kept && !overtaken && maps.Equal(l.Values, before.values) {
		list = append(list, newFinding("no-needless-restart", "%s restarts %s although its values have not changed", p.Robot.Name, p.Component))
	}
	c.report(list)
}

// keepsValues reports whether a running program of robot m has the same values in the given settings.
// The caller holds mu.
func (c *Checker) keepsValues(m *Machine, settings manifest.Ref) bool {
	return slices.ContainsFunc(m.Payloads, func(p *Payload) bool {
		now := c.historyOf(p).pairs.current()
		return !p.isSettings() && !now.release.IsZero() && maps.Equal(now.values, p.Values(settings))
	})
}

// OnLockIgnored records that a node has replaced a running program whose update lock is held.
func (c *Checker) OnLockIgnored(p *Payload) {
	c.report([]finding{newFinding("lock-respected", "%s restarts %s while its update lock is held", p.Robot.Name, p.Component)})
}

// DifferentValues returns the sorted names of the variables that differ between a and b.
func DifferentValues(a, b map[string]string) []string {
	names := slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))))
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		x, inA := a[name]
		y, inB := b[name]
		return x == y && inA == inB
	})
}

// failsByItself reports whether a program of robot m also fails with the values that it has now. The
// caller holds mu.
func (c *Checker) failsByItself(m *Machine) bool {
	return slices.ContainsFunc(m.Payloads, func(p *Payload) bool {
		now := c.historyOf(p).pairs.current()
		return !p.isSettings() && !now.release.IsZero() && !p.Works(now.release, now.values)
	})
}
