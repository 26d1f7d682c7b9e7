package daemon

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
)

// configWarnings describes settings that are valid but will not do what their author intends.
func configWarnings(c *config.Config) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		comp := c.Components[name]
		for _, fault := range (install.Hooks{Dir: comp.Hooks}).Check() {
			all = append(all, fmt.Sprintf("components.%s.hooks: %s", name, fault))
		}
		for _, key := range slices.Sorted(maps.Keys(comp.Env)) {
			if ref := install.Unexpanded(comp.Env[key]); ref != "" {
				all = append(all, fmt.Sprintf("components.%s.env.%s: %s is not expanded, so the program receives it literally: replace it with its value", name, key, ref))
			}
		}
	}
	picks := 0
	for _, s := range c.Measure.Sources {
		picks += len(s.Pick)
	}
	if picks > series.MaxSeries {
		all = append(all, fmt.Sprintf("measure.sources picks %d metrics, but a node stores at most %d, including the built-in metrics", picks, series.MaxSeries))
	}
	return append(all, alertWarnings(c)...)
}

// missingProbes returns a warning for each probe command that the installed release should contain
// but does not.
func missingProbes(c *config.Config) (notes []string) {
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		slot := placeOf(name, c.Components[name].Dir).current
		if c.Base || c.Components[name].Driver == "exec" || !exists(slot) { // a driver script has no link "current"
			continue
		}
		for _, p := range c.Components[name].Probes {
			if len(p.Exec) == 0 || !strings.Contains(p.Exec[0], "/") || filepath.IsAbs(p.Exec[0]) {
				continue
			}
			if _, err := os.Stat(filepath.Join(slot, p.Exec[0])); err != nil {
				notes = append(notes, fmt.Sprintf("warning: components.%s: probe %q: the installed release does not contain %s; a new release without this file is rolled back", name, p.Name, p.Exec[0]))
			}
		}
	}
	return notes
}
