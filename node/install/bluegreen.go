package install

import (
	"context"

	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/update"
)

// A container whose release says "beside" starts while the one before still runs, and that ends with the commit.
// The way back ends only the newer one. Every other start and stop ends both, so a cut costs the overlap and
// nothing else.

// overlaps reports whether l may start beside what runs. Data cannot be copied while it is written.
func (d *DirSlot) canOverlap(l *launch) bool {
	p := d.payload()
	return l.settings.Beside && l.image != nil && !d.cfg.RestoreData && p != nil && p.container != "" && p.Slot != l.Slot && p.Alive()
}

// startBeside makes l the payload, and lets the one before run on unwatched.
func (d *DirSlot) startBlueGreen(ctx context.Context, l *launch) error {
	if err := d.containers.Stop(ctx, l.Slot); err != nil {
		return err
	}
	if err := d.dropCopies(); err != nil {
		return err
	}
	if err := d.Switch(l.Slot); err != nil {
		return err
	}
	d.payload().drop()
	return d.start(ctx, l)
}

// returnTo makes a container the payload again that has run on.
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
	d.recordPid(before)
	d.setCurrent(before)
	return nil
}

// endBeside ends what runs beside the slot that is committed.
func (d *DirSlot) stopPrevious(ctx context.Context, s update.Slot) error {
	if at, ok := d.read(linkCurrent); !ok || at != s || container.ImageIn(d.SlotDir(s)) == nil {
		return nil
	}
	return d.containers.Stop(ctx, s.Other())
}
