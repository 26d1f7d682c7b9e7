package install

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// Activate stops the payload, flips the link and starts what it points to.
func (d *DirSlot) Activate(ctx context.Context, p Payload, back bool) error {
	l, err := d.prepare(ctx, p)
	if err != nil {
		return err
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

// Start stops what still runs and starts the payload from the slot's own path, so
// that a later flip of the link does not pull it from under the process.
func (d *DirSlot) Start(ctx context.Context, p Payload) error {
	l, err := d.prepare(ctx, p)
	if err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	return d.start(ctx, l)
}

// start stops nothing.
func (d *DirSlot) start(ctx context.Context, l *launch) (err error) {
	if d.Stopping(ctx) { // since the launch was prepared: the link has moved, so this is no "later"
		return outcome.Refuse(d.stopReason(), ErrUnable)
	}
	if err := d.restoreData(l.Slot); err != nil {
		return fmt.Errorf("give %s its data: %w", l.name(), err)
	}
	if l.compose != nil {
		if l.argv, err = d.containers.PrepareCompose(ctx, l.Slot, l.compose); err != nil {
			return err
		}
	}
	d.prepareDirs(l)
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

// Stop ends the payload and everything that it has started: SIGTERM, then SIGKILL after
// the grace. It ends payloads of this component that were not adopted, too.
func (d *DirSlot) Stop(ctx context.Context) error {
	d.mu.Lock()
	p := d.current
	d.current = nil
	d.mu.Unlock()
	if p == nil {
		p, _ = d.readPid() // unreadable names nobody; Find has said so
	}
	if p != nil {
		p.drop()
	}
	if err := d.endAll(ctx, p); err != nil {
		d.mu.Lock()
		d.current = p
		d.mu.Unlock()
		return fmt.Errorf("stop the payload: %w", err)
	}
	if err := fsutil.Remove(d.pidPath()); err != nil { // it names a process that has ended, and so nobody
		d.log.Debug("pid file not removed", "err", err)
	}
	return nil
}

// endAll ends what an engine or systemd runs for this component, and then all processes that are left.
func (d *DirSlot) endAll(ctx context.Context, p *process) error {
	err := d.containers.StopCompose(ctx)
	if p != nil && p.container != "" || d.containers.HasContainer() {
		err = errors.Join(err, d.containers.Stop(ctx, update.A, update.B))
	}
	// Containers are removed before the link leaves them: the program that has followed needs no engine.
	engaged := container.NeedsEngine(filepath.Join(d.dir, linkCurrent)) || p != nil && container.NeedsEngine(d.SlotDir(p.Slot))
	if err != nil && engaged {
		return err
	}
	if err != nil {
		d.log.Info("the engine of the other slot's release does not answer", "err", err)
	}
	if d.service.Enabled || p != nil && p.unit != "" && p.Alive() {
		if err := d.service.Stop(ctx); err != nil {
			return err
		}
	}
	if err := d.terminate(ctx, p, d.cfg.Grace, d.allProcesses); err != nil || !engaged {
		return err
	}
	return d.containers.StopCompose(ctx) // what compose was still starting
}
