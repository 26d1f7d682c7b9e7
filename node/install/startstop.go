package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
	"github.com/starling-swarm/starling/node/update"
)

// Activate stops the payload, moves the link and starts the new slot.
func (d *DirSlot) Activate(ctx context.Context, p Payload, back bool) error {
	ctx = d.config.redacting(ctx, p)
	l, err := d.prepare(ctx, p)
	if err != nil {
		return err
	}
	if err := d.checkSwitch(p.Slot); err != nil && !back { // a rollback stops a bad payload in any case
		return err
	}
	if l.compose != nil && !back { // the values may have changed since Install
		if err := l.compose.CheckVariables(); err != nil {
			return err
		}
	}
	if back {
		if before := d.runningContainer(ctx, p.Slot); before != nil {
			return d.rollBackTo(ctx, before)
		}
	} else if d.canOverlap(l) {
		return d.startBlueGreen(ctx, l)
	}
	if err := d.checkBackup(ctx, l.Payload, back); err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.backUpData(ctx, l.Payload, back); err != nil {
		return err
	}
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	return d.start(ctx, l)
}

// Start stops any running payload and starts p. It uses the slot's real path, so that moving the
// link later does not affect the process.
func (d *DirSlot) Start(ctx context.Context, p Payload) error {
	ctx = d.config.redacting(ctx, p)
	l, err := d.prepare(ctx, p)
	if err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	return d.start(ctx, l)
}

// start starts l without stopping anything.
func (d *DirSlot) start(ctx context.Context, l *launch) (err error) {
	if d.Stopping(ctx) { // stopped since prepare; the link has moved, so the update cannot be deferred
		return outcome.Refuse(d.stopReason(), ErrUnable)
	}
	if err := d.restoreData(ctx, l.Slot); err != nil {
		return fmt.Errorf("restore the data of %s: %w", l.name(), err)
	}
	if err := d.publishConfig(ctx, l); err != nil || l.settings.NoProgram {
		return err
	}
	if l.compose != nil {
		if l.argv, err = d.containers.PrepareCompose(ctx, l.Slot, l.compose); err != nil {
			return err
		}
	}
	if python := pythonCache(d.cfg.Cache); python.isOfOlderVersion(l.Slot, l.dir) {
		if err := python.prepare(ctx, l.Payload, l.dir); err != nil {
			d.log.Warn(noPythonCache, "slot", l.Slot, "err", err)
		}
	}
	d.markLog(l.Release.Digest)
	d.prepareDirs(l)
	d.hideFiles(d.log) // a repair of the image resets the modes
	d.hideComposeFiles()
	d.began.mark()
	var p *process
	switch {
	case l.image != nil:
		p, err = d.startContainer(ctx, l)
	case d.service.Enabled:
		p, err = d.startService(ctx, l)
	default:
		if p, err = d.spawn(l); err != nil {
			err = fmt.Errorf("start %s from slot %s: %w", l.name(), l.Slot, err)
		}
	}
	if err != nil {
		return err
	}
	d.setCurrent(p)
	d.log.Info("payload started", "pid", p.PID, "slot", l.Slot, "release", l.Release.Version)
	return nil
}

// Stop sends the stop signal to the payload and its descendants, and SIGKILL after the grace
// period. It also stops payloads of this component that were not adopted.
func (d *DirSlot) Stop(ctx context.Context) error {
	d.mu.Lock()
	p := d.current
	d.current = nil
	d.mu.Unlock()
	if p == nil {
		p, _ = d.readPid() // Find has already reported an unreadable file
	}
	if p != nil {
		p.drop()
	}
	if err := d.endAll(ctx, p); err != nil {
		d.mu.Lock()
		d.current = p
		d.mu.Unlock()
		return fmt.Errorf("stop the program: %w", err)
	}
	if err := fsutil.Remove(d.pidPath()); err != nil { // a stale pid file is harmless
		d.log.Debug("cannot remove the PID file", "err", err)
	}
	return nil
}

// endAll stops the component's containers and service, and then all remaining processes.
func (d *DirSlot) endAll(ctx context.Context, p *process) error {
	err := d.containers.StopCompose(ctx)
	if p != nil && p.container != "" || d.containers.HasContainer() {
		err = errors.Join(err, d.containers.Stop(ctx, update.A, update.B))
	}
	// Containers are removed before the link leaves their slot. An engine error therefore matters
	// only if the current or running release uses an engine.
	engaged := container.NeedsEngine(filepath.Join(d.dir, linkCurrent)) || p != nil && container.NeedsEngine(d.SlotDir(p.Slot))
	if err != nil && engaged {
		return err
	}
	if err != nil {
		d.log.Info("the container engine of the other slot's release is not responding", "err", err)
	}
	if d.service.Enabled || p != nil && p.unit != "" && p.Alive() {
		if err := d.stopService(ctx, p); err != nil {
			return err
		}
	}
	if err := d.terminate(ctx, p, d.graceOf(p), d.allProcesses); err != nil || !engaged {
		return err
	}
	return d.containers.StopCompose(ctx) // containers that the compose tool was still starting
}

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

// grace returns the time that the release in slot s has to stop.
func (d *DirSlot) grace(s update.Slot) time.Duration {
	settings, _ := settingsIn(d.SlotDir(s), d.cfg.Settings) // damaged settings must not prevent a stop
	return cmp.Or(settings.Grace, d.cfg.Settings.Grace, DefaultGrace)
}

// graceOf is like grace, for p's release. If p is nil, it uses the current slot.
func (d *DirSlot) graceOf(p *process) time.Duration {
	if p != nil {
		return d.grace(p.Slot)
	}
	current, _ := d.Current()
	return d.grace(current)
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
		proc.StopLaunchers(ctx, d.stopSignal(p), d.graceOf(p), d.allProcesses(p))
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

// Blue-green switching: if a container release sets "beside", its container starts while the
// previous container is still running. Committing the release stops the previous container, and a
// rollback stops only the new one. Every other start or stop ends both containers. An interrupted
// update therefore loses only the benefit of running both at once.

// canOverlap reports whether the release that l describes may start while the current payload keeps
// running. If the data is restored, the result is always false, because the data cannot be backed up
// while the current payload writes to it.
func (d *DirSlot) canOverlap(l *launch) bool {
	p := d.payload()
	return l.settings.Beside && l.image != nil && !d.restoresData() && p != nil && p.container != "" && p.Slot != l.Slot && p.Alive()
}

// startBlueGreen starts l as the payload. The previous container keeps running unmonitored.
func (d *DirSlot) startBlueGreen(ctx context.Context, l *launch) error {
	if err := d.containers.Stop(ctx, l.Slot); err != nil {
		return err
	}
	if err := d.backups.Drop(ctx, update.A, update.B); err != nil {
		return err
	}
	if err := d.Switch(l.Slot); err != nil {
		return err
	}
	d.payload().drop()
	return d.start(ctx, l)
}

// rollBackTo rolls back a blue-green switch. It stops the new container and makes the previous
// container, which has kept running, the current payload again. The parameter before is that
// previous container.
func (d *DirSlot) rollBackTo(ctx context.Context, before *process) error {
	if p := d.payload(); p != nil {
		p.drop()
	}
	if err := d.containers.Stop(ctx, before.Slot.Other()); err != nil {
		return err
	}
	if err := d.Switch(before.Slot); err != nil {
		return err
	}
	d.markLog(manifest.Digest{}) // ends the run of the new container
	d.began.clear()
	d.recordPid(before)
	d.setCurrent(before)
	return nil
}

// stopPrevious stops the previous release's container, which has kept running during a blue-green
// switch. s is the slot that was just committed.
func (d *DirSlot) stopPrevious(ctx context.Context, s update.Slot) error {
	if at, ok := d.read(linkCurrent); !ok || at != s || container.ImageIn(d.SlotDir(s)) == nil {
		return nil
	}
	return d.containers.Stop(ctx, s.Other())
}
