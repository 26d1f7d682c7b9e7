package install

import (
	"context"

	"github.com/starling-swarm/starling/node/update"
)

// A container whose release says "beside" starts while the one before still runs, and that ends with the commit.
// The way back ends only the newer one. Every other start and stop ends both, so a cut costs the overlap and
// nothing else.

// overlaps reports whether l may start beside what runs. Data cannot be copied while it is written.
func (d *DirSlot) overlaps(l *launch) bool {
	p := d.payload()
	return l.settings.Beside && l.image != nil && !d.cfg.RestoreData && p != nil && p.container != "" && p.slot != l.Slot && p.alive()
}

// startBeside makes l the payload, and lets the one before run on unwatched.
func (d *DirSlot) startBeside(ctx context.Context, l *launch) error {
	if err := d.stopContainers(ctx, l.Slot); err != nil {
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
func (d *DirSlot) returnTo(ctx context.Context, before *process) error {
	if p := d.payload(); p != nil {
		p.drop()
	}
	if err := d.stopContainers(ctx, before.slot.Other()); err != nil {
		return err
	}
	if err := d.Switch(before.slot); err != nil {
		return err
	}
	d.notePid(before)
	d.took(before)
	return nil
}

// endBeside ends what runs beside the slot that is committed.
func (d *DirSlot) endBeside(ctx context.Context, s update.Slot) error {
	if at, ok := d.read(linkCurrent); !ok || at != s || containerIn(d.SlotDir(s)) == nil {
		return nil
	}
	return d.stopContainers(ctx, s.Other())
}
