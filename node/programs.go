package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
)

// StartPrograms starts the committed release of each component and leaves it running. It is a
// fallback for a robot on which New fails with the full configuration. It uses only Dir, Components,
// AddComponent and Log. Programs that are already running are not restarted.
func StartPrograms(cfg Config) error {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	return KeepPrograms(ctx, cfg, func([]ComponentView) {})
}

// KeepPrograms is like StartPrograms, but supervises the programs until ctx ends and restarts them
// by the usual policy. It periodically passes the state of the components to the given callback.
func KeepPrograms(ctx context.Context, cfg Config, report func([]ComponentView)) error {
	n := assemble(cfg, cluster.Timing{})
	if err := n.openPrograms(); err != nil {
		return errors.Join(err, n.Close())
	}
	n.programs.Start()
	n.programs.WaitStarted()
	for range async.Every(ctx, programs.StatusInterval) {
		report(n.programs.Views())
	}
	return n.Close()
}

// Supervise lets a program that embeds a node update itself, as starlingd does. It returns the
// Installer for the Component with the given name. dir is Config.Dir, and log may be nil. Package
// node/robot/embedded does all of this with one call.
//
// Call Supervise first in main. If the process is the originally installed program and a current
// release exists, Supervise does not return. Instead it executes that release's file "run" with the
// same arguments, and with the settings as environment variables. If the program exits on each of three
// starts with a new release or new settings, they are skipped and rolled back. SIGTERM and SIGINT never
// count as such an exit. If the process still runs two seconds after either, restart is called.
//
// The restart callback is called to switch releases or settings, and must not block. It should make Run return,
// without calling Leave, and make the process exit. A service manager must restart the installed
// program whenever the program exits or hangs, for example systemd with Restart=always and
// WatchdogSec.
func Supervise(dir, component string, restart func(), log *slog.Logger) (Installer, error) {
	component = cmp.Or(component, manifest.DefaultComponent)
	if dir == "" || restart == nil || !manifest.ValidName(component) {
		return nil, fmt.Errorf("%w: Supervise needs a directory, a valid component name and a restart function", ErrConfig)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	d, err := selfupdate.Supervise(statedir.Dir(dir), component, restart, cmp.Or(log, slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	return d, nil
}
