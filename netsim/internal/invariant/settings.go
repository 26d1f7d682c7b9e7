package invariant

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Launch describes the start of a program on a robot that can have settings.
type Launch struct {
	Values map[string]string // the values that the program receives
	// Settings is the release of the settings that applies on the robot, and Want holds the values
	// that this release has for the program.
	Settings manifest.Ref
	Want     map[string]string
	// Skipped is set if this is the program's first start, and the robot has not tried the swarm's
	// active settings.
	Skipped bool
	// Restart is set if the same release is still running, with the values Before.
	Restart bool
	Before  map[string]string
}

// OnLaunch checks the values with which a program starts, and the need for a restart.
func (c *Checker) OnLaunch(p *Payload, l Launch) {
	var list []finding
	if wrong := DifferentValues(l.Values, l.Want); len(wrong) > 0 {
		list = append(list, newFinding("own-settings", "%s starts %s with values of %v that differ from its settings %s", p.Robot.Name, p.Component, wrong, l.Settings.Version))
	}
	if l.Skipped {
		list = append(list, newFinding("own-settings", "%s starts %s for the first time before it has the active settings", p.Robot.Name, p.Component))
	}
	if l.Restart && maps.Equal(l.Values, l.Before) {
		list = append(list, newFinding("no-needless-restart", "%s restarts %s although its values have not changed", p.Robot.Name, p.Component))
	}
	c.report(list)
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
