package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	machine "github.com/starling-swarm/starling/node/update"
)

// checkTrial rejects timings that would make every release fail its trial, the period of health
// checks after a switch. With such timings, every release would be rolled back and reported as
// faulty. Unset values use their defaults, and times are rounded up to whole seconds.
func (c *Component) checkTrial() error {
	if c.MinHealthy < 0 || c.HealthyDeadline < 0 || c.Grace < 0 {
		return errors.New("\"min_healthy\", \"healthy_deadline\" and \"grace\" must not be negative")
	}
	least, end := cmp.Or(c.MinHealthy, machine.DefaultMinHealthy), cmp.Or(c.HealthyDeadline, machine.DefaultHealthyDeadline)
	seconds := func(d time.Duration) time.Duration { return (d + time.Second - 1) / time.Second }
	if seconds(end) <= seconds(least) {
		return fmt.Errorf("healthy_deadline %s%s must exceed min_healthy %s%s, otherwise every release is rolled back", end, ifDefault(c.HealthyDeadline), least, ifDefault(c.MinHealthy))
	}
	for _, p := range c.Probes {
		if p.StartAfter >= end {
			return fmt.Errorf("probe %q: start_after %s must be less than healthy_deadline %s%s, otherwise the probe cannot detect a release that fails to start", p.Name, p.StartAfter, end, ifDefault(c.HealthyDeadline))
		}
	}
	return nil
}

func ifDefault(configured time.Duration) string {
	if configured == 0 {
		return " (the default)"
	}
	return ""
}

// checkRun rejects a run command whose relative path leads outside the release's directory.
func (c *Component) checkRun() error {
	if len(c.Run) > 0 && !filepath.IsAbs(c.Run[0]) && !filepath.IsLocal(c.Run[0]) {
		return fmt.Errorf("run %q: expected a path inside the release, or an absolute path", c.Run[0])
	}
	return nil
}

// countFaults rejects more components than a swarm supports. Load tolerates this, because all of
// their installed programs still run.
func (c *Config) countFaults() (all faults) {
	if n := len(c.Components); n > order.MaxComponents && !c.Base {
		all.bad("components", "%d components, but a swarm supports at most %d components, including its settings and Starling itself: combine several programs in one component",
			n, order.MaxComponents)
	}
	return all
}

// countWarning returns a warning if the components leave no room for the built-in ones, or "".
func (c *Config) countWarning() string {
	all := append(slices.Collect(maps.Keys(c.Components)), fleetconfig.Component, manifest.AgentComponent)
	slices.Sort(all)
	if c.Base || len(c.Components) > order.MaxComponents || len(slices.Compact(all)) <= order.MaxComponents {
		return ""
	}
	return fmt.Sprintf("a swarm supports at most %d components, and its settings and the updates of Starling need one each: with %d here, you cannot use both",
		order.MaxComponents, len(c.Components))
}

// sharedFaults rejects components that use the same systemd unit.
func (c *Config) sharedFaults() (all faults) {
	units := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		unit := c.Components[name].Unit
		if other := units[unit]; unit != "" && other != "" {
			all.bad("components", "components: %s and %s both use the unit %s: give each component its own unit", other, name, unit)
		}
		units[unit] = name
	}
	return all
}

// absolute makes the components' paths absolute, because programs, probes and scripts receive them
// and run in other working directories.
func (c *Config) absolute() error {
	for name, comp := range c.Components {
		for _, p := range []*string{&comp.Dir, &comp.Script, &comp.Hooks} {
			if *p == "" {
				continue
			}
			var err error
			if *p, err = filepath.Abs(*p); err != nil {
				return fmt.Errorf("config: resolve the paths of components.%s: %w", name, err)
			}
		}
		c.Components[name] = comp
	}
	return nil
}
