package scenario

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// RobotNumber is a placeholder in the value of a Setting. It stands for the robot's position in the
// fleet, starting at 1.
const RobotNumber = "{n}"

// A Setting is one variable in a release of the component fleet-config.
type Setting struct {
	Name string `yaml:"name"`
	// Value is the variable's value. If it contains RobotNumber, each selected robot that has joined
	// gets its own entry, as with "starling config import".
	Value string `yaml:"value"`
	// Labels limits the setting to robots with all these labels, and Component to one program.
	Labels    map[string]string `yaml:"labels"`
	Component string            `yaml:"component"`
	// Secret encrypts the value to the selected robots that have joined when the release is published.
	Secret bool `yaml:"secret"`
	// Behaviour is how a program behaves that is started with this value.
	Behaviour Behaviour `yaml:"behaviour" default:"ok"`
}

// IsSettings reports whether r is a version of the fleet's settings. Such a release has no program,
// and robots do not start with it.
func (r *Release) IsSettings() bool { return r.Component == fleetconfig.Component }

// settings checks the keys of a release that depend on whether it holds settings.
func (c *checker) settings(path string, r *Release) {
	if !r.IsSettings() {
		if len(r.Settings) > 0 {
			c.fail(path+".settings", "\"settings\" needs \"component: %s\"", fleetconfig.Component)
		}
		return
	}
	plain := Release{Version: r.Version, Component: r.Component, Settings: r.Settings}
	if strict.Fill(&plain); !reflect.DeepEqual(*r, plain) {
		c.fail(path, "a release of %s can have only \"version\" and \"settings\"", r.Component)
	}
	if !c.hasProgram("") {
		c.fail(path, "settings need a program: add a release of another component")
	}
	for i, s := range r.Settings {
		at := fmt.Sprintf("%s.settings[%d]", path, i)
		entry := fleetconfig.Entry{Name: s.Name, Value: s.Value, Scope: fleetconfig.Scope{Labels: s.Labels}}
		switch err := entry.Check(); {
		case err != nil:
			c.fail(at, "%v", err)
		case s.Component != "" && !c.hasProgram(s.Component):
			c.fail(at+".component", "no program has the component name %q", s.Component)
		case s.Behaviour.Kind == FailsOn:
			c.fail(at+".behaviour", "a setting selects robots by label: use crash-at-start with \"labels: {model: %s}\"", s.Behaviour.Model)
		}
	}
}

// hasProgram reports whether the component has a release with a program. "" matches any component.
func (c *checker) hasProgram(component string) bool {
	return slices.ContainsFunc(c.s.Releases, func(r Release) bool {
		return !r.IsSettings() && (component == "" || r.Component == component)
	})
}
