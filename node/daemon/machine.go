package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

// volatileWarnings warns if a reboot would undo this robot's updates.
func volatileWarnings(c *config.Config) []node.Warning {
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		for _, dir := range []string{c.Dir, c.Components[name].Dir} {
			if dir == "" || c.Base {
				continue
			}
			if kind := localfs.Volatile(dir); kind != "" {
				return []node.Warning{{
					Code: "state_volatile", Text: fmt.Sprintf("%s is on %s, so a reboot undoes every update and loses the program's data", dir, kind),
					Next: "move the directory to a persistent partition, and mount it there or set \"dir\" in robot.yaml",
				}}
			}
		}
	}
	return nil
}

// tunnelCheckInterval is how often the node looks for new tunnels that must outlast it at a shutdown.
const tunnelCheckInterval = 10 * time.Minute

// orderShutdown keeps the network up while the node hands over its seat, if the node is a system service.
func orderShutdown(ctx context.Context, env []string, log *slog.Logger) {
	if !underSystemd(env) || os.Getuid() != 0 || !exists("/run/systemd/system") {
		return
	}
	for ok := true; ok; ok = async.Sleep(ctx, tunnelCheckInterval) {
		if err := systemd.StopBeforeNetwork(ctx); err != nil && ctx.Err() == nil {
			log.Warn("at a shutdown, the network may stop before this node has notified the swarm; retrying", "err", err)
		}
	}
}
