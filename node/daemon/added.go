package daemon

import (
	"log/slog"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/additions"
)

func mayAdd(c *config.Config) bool { return !c.Base && !c.FixedComponents && len(c.Components) > 0 }

// addedComponent returns node.Config.AddComponent for a configuration.
func addedComponent(c *config.Config, log *slog.Logger) func(string) (node.Component, error) {
	if !mayAdd(c) {
		return nil
	}
	return func(name string) (node.Component, error) {
		cc, mayRun := c.Added(name)
		allows := install.DataOnly
		if mayRun {
			allows = install.ProgramsAndData
		}
		comp, err := component(c, name, cc, allows, log)
		allowTraversal(c.Dir, cc.Dir)
		return comp, err
	}
}

// addedPlacements returns the placements of the components that releases have added, and that c still allows.
func addedPlacements(c *config.Config) (all []placement) {
	for _, name := range additions.Stored(statedir.Dir(c.Dir)) {
		if _, configured := c.Components[name]; mayAdd(c) && !configured {
			cc, _ := c.Added(name)
			all = append(all, placement{Name: name, Dir: cc.Dir})
		}
	}
	return all
}

// announceComponents returns a channel with the components of cfg, followed by those that its node adds.
func announceComponents(cfg *node.Config) <-chan node.Component {
	all := make(chan node.Component, len(cfg.Components)+2*member.MaxComponents) // there may be more added ones than are reported
	for _, c := range cfg.Components {
		all <- c
	}
	if add := cfg.AddComponent; add != nil {
		cfg.AddComponent = func(name string) (node.Component, error) {
			c, err := add(name)
			if err == nil {
				select {
				case all <- c:
				default: // the node has ended, and node.KeepPrograms opens the components again and again
				}
			}
			return c, err
		}
	}
	return all
}
