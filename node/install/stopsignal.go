package install

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
	"github.com/starling-swarm/starling/node/update"
)

// stopSignal returns the stop signal in the settings of p's release, or 0 if they have none. If p
// is nil, it uses the current slot.
func (d *DirSlot) stopSignal(p *process) syscall.Signal {
	dir := filepath.Join(d.dir, linkCurrent)
	if p != nil {
		dir = d.SlotDir(p.Slot)
	}
	s, _ := settingsIn(dir, d.cfg.Settings) // damaged settings must not prevent a stop
	return unix.SignalNum(s.StopSignal)
}

// killSignal returns the signal with which systemd stops the command argv of the release in dir, or
// "" for systemd's default.
func killSignal(s manifest.Settings, argv []string, dir string) string {
	if s.StopSignal == "" && launchers.NeedsSIGINT(argv, os.DirFS(dir)) {
		return "SIGINT"
	}
	return s.StopSignal
}

// stopService stops the payload's service. systemd signals all processes of a service at once, so
// ROS launchers are stopped before that, unless the robot's configuration sets its own KillSignal.
func (d *DirSlot) stopService(ctx context.Context, p *process) error {
	if d.cfg.Service["KillSignal"] == "" && d.cfg.Service["ExecStop"] == "" {
		proc.StopLaunchers(ctx, d.stopSignal(p), d.cfg.Grace, d.allProcesses(p))
	}
	return d.service.Stop(ctx)
}

// stopSignal returns the stop signal in the settings of the running release, or "".
func (d *Script) stopSignal() string {
	s, _ := settingsIn(d.SlotDir(update.Slot(d.slot.Load())), *d.cfg.Settings) // damaged settings must not prevent a stop
	return s.StopSignal
}

// catchIgnoredSignals keeps child processes from inheriting SIGINT or SIGHUP as ignored. This
// process ignores them if it was started in the background or with nohup. It then catches and
// discards them instead, because exec resets only caught signals to their defaults.
func catchIgnoredSignals() {
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}
