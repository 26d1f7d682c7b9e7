package install

import (
	"context"

	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/update"
)

// Blue-green switching: if a container release sets "beside", its container starts while the
// previous container is still running. Committing the release stops the previous container, and a
// rollback stops only the new one. Every other start or stop ends both containers. An interrupted
// update therefore loses only the benefit of running both at once.

// canOverlap reports whether the release that l describes may start while the current payload keeps
// running. If RestoreData is set, the result is always false, because the data cannot be backed up
// while the current payload writes to it.
func (d *DirSlot) canOverlap(l *launch) bool {
	p := d.payload()
	return l.settings.Beside && l.image != nil && !d.cfg.RestoreData && p != nil && p.container != "" && p.Slot != l.Slot && p.Alive()
}

// startBlueGreen starts l as the payload. The previous container keeps running unmonitored.
func (d *DirSlot) startBlueGreen(ctx context.Context, l *launch) error {
	if err := d.containers.Stop(ctx, l.Slot); err != nil {
		return err
	}
	if err := d.backups().Drop(update.A, update.B); err != nil {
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
