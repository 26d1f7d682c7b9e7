package daemon

import (
	"log/slog"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
)

// measure returns the node's metric settings: the machine's built-in metrics and the configured
// sources. The commands of the sources are started like probes, outside the node's sandbox.
func measure(c *config.Config, log *slog.Logger) node.Measure {
	m := c.Measure.Manifest()
	if m.Every == 0 && c.Profile == "local" { // local experiments have soak times of seconds
		m.Every = time.Second
	}
	var by install.Launcher
	if slices.ContainsFunc(m.Sources, func(s manifest.Source) bool { return len(s.Exec) > 0 }) {
		by = launcher("measure", c.Dir, log)
	}
	return node.Measure{Root: "/", Measures: install.MachineMeasures(m, "/", by)}
}
