package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/agent"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/programs"
	"github.com/starling-swarm/starling/node/internal/statedir"
)

// StartPrograms starts what the components have committed, and leaves it running: for a robot
// whose node cannot be made of its configuration. Only Dir, Components and Log count. What runs
// already goes on.
func StartPrograms(cfg Config) error {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	return KeepPrograms(ctx, cfg, func([]ComponentView) {})
}

// KeepPrograms is StartPrograms for as long as ctx lasts: what ends is started again by the usual
// rule. It tells how the components stand, again and again.
func KeepPrograms(ctx context.Context, cfg Config, tell func([]ComponentView)) error {
	n := assemble(cfg, cluster.Timing{})
	if err := n.openPrograms(); err != nil {
		return errors.Join(err, n.Close())
	}
	n.programs.Start()
	n.programs.WaitStarted()
	tick := time.NewTicker(programs.StatusInterval)
	defer tick.Stop()
	for {
		tell(n.programs.Views())
		select {
		case <-ctx.Done():
			return n.Close()
		case <-tick.C:
		}
	}
}

// Supervise lets the program that embeds a node be a component of that node, as starlingd is: the Installer is for the
// Component of that name, and dir is Config.Dir. Call it first in main. In the program that was installed it becomes
// the file run of the release whose turn it is, with the same arguments, and then does not return. A release that ends
// at three starts is passed over, and goes back.
//
// restart is called for a switch, and must not wait: have Run end, without Leave, and exit. Something must start the
// installed program again whenever it ends or hangs, such as systemd with Restart=always and WatchdogSec. log may be nil.
func Supervise(dir, component string, restart func(), log *slog.Logger) (Installer, error) {
	component = cmp.Or(component, manifest.DefaultComponent)
	if dir == "" || restart == nil || !manifest.ValidName(component) {
		return nil, fmt.Errorf("%w: Supervise needs a directory, a good name and a way to restart", ErrConfig)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	d, err := agent.Supervise(statedir.Dir(dir), component, restart, cmp.Or(log, slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	return d, nil
}
