package databackup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/node/update"
)

// Restore prepares the data for a start of the release in a slot. If the other release has run since the
// slot's backup was made, Restore exchanges the data with that backup. The program must not be running.
// After an interruption, Restore can be called for either slot.
//
// A backup that is missing or fails its check is not an error: the data stays unchanged, and Failure
// returns the reason. After an error the data may be incomplete, so the program must not start.
func (b *Backups) Restore(ctx context.Context, s update.Slot) (restored bool, err error) {
	err = b.transact(ctx, func(t *transaction) (err error) {
		if t.hasRestoreDue(s) {
			if err := t.releaseReserves(s); err != nil {
				return err
			}
		}
		if restored, err = t.finishRestores(ctx); err != nil {
			return err
		}
		if t.hasRestoreDue(s) {
			if err := t.beginRestore(ctx, t.backup(s)); err != nil {
				return err
			}
			done, err := t.finishRestores(ctx)
			if restored = restored || done; err != nil {
				return err
			}
		}
		e := t.backup(s.Other())
		becomesDue := e != nil && e.State == saved
		t.running(s)
		if becomesDue {
			return t.write()
		}
		return t.writeIfPossible()
	})
	return restored, err
}

// hasRestoreDue reports whether the release that is in a slot now has a backup to restore.
func (t *transaction) hasRestoreDue(s update.Slot) bool {
	e := t.backup(s)
	if e == nil || e.State != due {
		return false
	}
	release := t.cfg.Release(s)
	return release == e.Release || release.IsZero() || e.Release.IsZero()
}

// releaseReserves frees the disk space that was reserved for restoring the backup of a slot.
func (t *transaction) releaseReserves(s update.Slot) error {
	l, err := examine(t.cfg.Data)
	if err != nil {
		return err
	}
	err = l.remove(t.cfg.Record + reserveSuffix)
	for _, p := range l.places() {
		err = errors.Join(err, l.remove(p.path(t.backup(s).Name)+reserveSuffix))
	}
	return err
}

// beginRestore checks a backup, and records either the exchange that finishRestores performs or a failure.
func (t *transaction) beginRestore(ctx context.Context, e *entry) error {
	l, err := examine(t.cfg.Data)
	if err != nil {
		return err
	}
	failure, why := t.prepare(ctx, l, e)
	if ctx.Err() != nil { // the check was cancelled, and has no result
		return ctx.Err()
	}
	if failure != nil {
		t.record.Failure = failure
		t.cfg.Log.Error("cannot restore the program's data; the release starts with the current data",
			"slot", e.Slot, "reason", failure.String(), "path", failure.Path, "err", why)
		if e.retire(); e.From == "" { // what remains of the backup may be the only copy of some files
			t.forget(e)
		}
		return t.write()
	}
	other := e.Slot.Other()
	t.forget(e)
	t.retire(other)
	t.Copies = append(t.Copies, &entry{
		Name: newName(other), State: due, Slot: other, Release: t.cfg.Release(other), Replaced: true, From: e.Name,
		Source: identity{Label: cmp.Or(l.Label, e.Source.Label), Plain: l.Plain},
	})
	return t.write()
}

// prepare leaves exactly one copy of a backup, which is intact and can be renamed into the data
// directory. If that is impossible, it returns the failure and the underlying error, if there is one.
func (t *transaction) prepare(ctx context.Context, l *layout, e *entry) (failure *Failure, why error) {
	failure = &Failure{Slot: e.Slot, Reason: Missing}
	for _, p := range l.find(e.Name) {
		failure.Path = p.path(e.Name)
		if !l.owns(p, e.Source) {
			failure.Reason = OtherDirectory
			continue
		}
		if why = e.Checksum.verify(ctx, failure.Path); why != nil {
			failure.Reason = Damaged
			continue
		}
		if why = t.bringToData(ctx, l, p, e.Name); why != nil {
			failure.Reason = NotCopied
			return failure, why
		}
		return nil, nil
	}
	return failure, why
}

// bringToData copies a backup to the data's mount if necessary, and removes its other copies.
func (t *transaction) bringToData(ctx context.Context, l *layout, from place, name string) error {
	to := from
	if !l.canRename(from) { // a spare copy, or the data has moved
		if to = inside(l.root); l.isOrdinary() {
			to = beside(l.root)
		}
		if err := t.copyDurably(ctx, l, from.path(name), to.path(name)); err != nil {
			return err
		}
	}
	return l.removeCopies(name, slices.DeleteFunc(l.places(), func(p place) bool { return p == to }))
}

// finishRestores performs the exchanges that the record lists, and reports whether it has completed one.
// An exchange whose disk is absent waits for that disk, because the data on it may be incomplete.
func (t *transaction) finishRestores(ctx context.Context) (restored bool, err error) {
	for _, e := range slices.Clone(t.Copies) {
		if e.From == "" {
			continue
		}
		aside, err := t.finishExchange(e)
		switch {
		case errors.Is(err, errTooLate):
			t.forget(e)
			continue
		case err != nil:
			return restored, err
		case aside == "":
			if e.isBackup() {
				t.record.Failure = &Failure{Slot: e.Slot.Other(), Reason: Missing}
				t.cfg.Log.Error("cannot complete the restore of the program's data, because its disk is missing", "slot", e.Slot.Other())
			}
			e.retire()
			continue
		}
		if e.Checksum, err = checksumOf(ctx, aside, maxReadBytes); ctx.Err() != nil {
			return restored, ctx.Err()
		} else if err != nil { // the checksum then fails, should this data ever be due
			t.cfg.Log.Warn("cannot read the replaced data", "aside", aside, "err", err)
		}
		// A backup that was made after a failure holds the unrestored data, so restoring it mends nothing.
		if f := t.record.Failure; f != nil && (f.Slot == e.Slot || !e.isBackup()) {
			t.record.Failure = nil
		}
		e.From, restored = "", true
		if err := t.write(); err != nil {
			return restored, err
		}
		t.cfg.Log.Info("restored the program's data from its backup; the newer data was moved aside", "slot", e.Slot.Other(), "aside", aside)
	}
	return restored, nil
}

// errTooLate means that a disk has returned after its rollback, and that the exchange had not begun.
var errTooLate = errors.New("the rollback has ended")

// finishExchange exchanges the data with the backup e.From. It returns the path of the replaced data, or
// "" if the disk is absent.
func (t *transaction) finishExchange(e *entry) (aside string, err error) {
	l, err := examine(t.cfg.Data)
	if err != nil {
		return "", err
	}
	for _, p := range l.places() {
		backup, aside, out := p.path(e.From), p.path(e.Name), p.path(e.Name)+".out"
		begun := exists(aside) || !isEmpty(out)
		switch {
		case !l.canRename(p) || !l.owns(p, e.Source):
		case isDir(backup) && !begun && !e.isBackup():
			return "", cmp.Or(l.remove(out), errTooLate)
		case isDir(backup):
			return aside, t.exchange(l, backup, out, aside)
		case isDir(aside):
			return aside, nil
		}
	}
	return "", nil
}
