package daemon

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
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
	return append(all, alertWarnings(c)...)
}
