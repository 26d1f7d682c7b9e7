// Package databackup backs up a program's data directory before an update, and restores it in the
// rollback of that update.
//
// A record on the robot's own disk lists each copy: its unique name, its release, the directory that it
// was made from, and its checksum. A copy that the record does not list is neither restored nor deleted.
// A disk can therefore be removed, exchanged or moved to another robot at any time.
//
// A running slot never has a backup. Every start therefore first restores the slot's backup, if there is
// one. This covers rollbacks, deliberate downgrades and a power cut at any step. The replaced data becomes
// the other slot's backup in turn, and is kept at least until that slot is committed. A backup that cannot
// be restored leaves the record, and is reported as a Failure.
//
// An ordinary directory is renamed as a whole, which needs no disk space. If it is a symlink or a mount
// involves it, its entries are renamed instead. Mount points below the directory are neither copied nor
// moved. A rename needs the backup on the data's mount, so a backup is at one of these places:
//
//	DIR.of-a-ID                   beside the directory, or beside the target of the symlink
//	DIR/.starling-backup.of-a-ID  inside it, if it is a mount point or nothing else is possible
//
// The program can reach a backup inside its directory, so small data gets a spare copy beside the
// configured path.
package databackup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// reserveBytes is the disk space that a restore can free, in case the release fills a disk.
	reserveBytes  = 256 << 10
	reserveSuffix = ".reserve"
	// probeName is the name of a temporary file that tests what a file system supports.
	probeName = "starling-probe"
	// A spare copy has at most maxSpareBytes, and takes at most one part in spareDivisor of the free space.
	maxSpareBytes = 256 << 20
	spareDivisor  = 10
	// maxAbsent limits the record's entries for copies on absent disks. The oldest are forgotten, and
	// their copies stay on those disks.
	maxAbsent = 64
)

var slots = []update.Slot{update.A, update.B}

// Config configures Backups. All fields except Launcher are required.
type Config struct {
	Data     string
	Record   string                            // the path of the record, outside Data
	Release  func(update.Slot) manifest.Digest // identifies the release in a slot; zero if unknown
	Launcher command.Launcher                  // starts cp
	Log      *slog.Logger
}

// Backups manages the backups of one data directory. It is safe for concurrent use.
type Backups struct {
	cfg     Config
	busy    chan struct{} // held during a transaction
	failure atomic.Pointer[Failure]

	beforeStep func() error // lets tests interrupt a rename or a change of the record; usually nil
}

// New returns the backups that cfg describes. It does not access the disk.
func New(cfg Config) *Backups { return &Backups{cfg: cfg, busy: make(chan struct{}, 1)} }

// Failure returns why the data was not restored, or nil. A failure ends with a restore or a
// commit of the other slot.
func (b *Backups) Failure() *Failure { return b.failure.Load() }

// Has reports whether a start of the slot would restore a backup. The backup is not checked.
func (b *Backups) Has(ctx context.Context, s update.Slot) (has bool, err error) {
	err = b.transact(ctx, func(t *transaction) error {
		has = t.hasRestoreDue(s)
		return nil
	})
	return has, err
}

// Save replaces all backups with a copy of the data for a slot. The program must not be running.
func (b *Backups) Save(ctx context.Context, s update.Slot) error {
	return b.transact(ctx, func(t *transaction) error {
		if _, err := t.finishRestores(ctx); err != nil {
			return err
		}
		l, err := examine(b.cfg.Data)
		if err != nil {
			return err
		}
		l.addLabel()
		e := &entry{Name: newName(s), State: obsolete, Slot: s, Release: b.cfg.Release(s), Source: l.identity}
		t.Copies = append(t.Copies, e)
		if err := t.write(); err != nil { // first, so that an interrupted copy is deleted later
			return err
		}
		if err = t.makeBackup(ctx, l, e); err == nil {
			t.retire(slots...)
			e.State = saved
		}
		return errors.Join(err, t.collect())
	})
}

// Drop ensures that the backups of the given slots are never restored. It deletes them, unless they are
// replaced data.
func (b *Backups) Drop(ctx context.Context, of ...update.Slot) error {
	return b.transact(ctx, func(t *transaction) error {
		t.retire(of...)
		return t.collect()
	})
}

// Running records that the release in a slot is already running, so that its backup is outdated.
func (b *Backups) Running(ctx context.Context, s update.Slot) error {
	return b.transact(ctx, func(t *transaction) error {
		t.running(s)
		return nil
	})
}

// Commit deletes the data that earlier releases in a slot have left. The commit of a rollback is a
// commit of the other slot, so the data that the rollback has replaced stays. It also stays if the same
// release is installed again, because users take that for an undo of the rollback.
func (b *Backups) Commit(ctx context.Context, s update.Slot) error {
	return b.transact(ctx, func(t *transaction) error {
		if f := t.record.Failure; f != nil && f.Slot != s && f.Reason != RecordDamaged {
			t.record.Failure = nil
		}
		if len(t.Copies) == 0 {
			return nil
		}
		l, err := examine(b.cfg.Data)
		if err != nil {
			return err
		}
		for _, e := range t.Copies {
			isOfEarlierRelease := e.Slot == s && (e.Release.IsZero() || e.Release != b.cfg.Release(s))
			if e.State == kept && isOfEarlierRelease && e.From == "" && !l.isAbsent(e) {
				b.cfg.Log.Info("deleting the data that an earlier rollback has replaced", "name", e.Name)
				e.State = obsolete
			}
		}
		return t.collect()
	})
}

// A transaction has exclusive access to the record and the copies.
type transaction struct {
	*Backups
	record
	stored []byte // the encoding of the record on the disk
	isNew  bool   // there is no record on the disk
}

// transact calls f, and then writes the record if f has changed it.
func (b *Backups) transact(ctx context.Context, f func(*transaction) error) error {
	select {
	case b.busy <- struct{}{}:
		defer func() { <-b.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	t := &transaction{Backups: b}
	if err := t.read(); err != nil {
		return fmt.Errorf("read the list of data backups: %w", err)
	}
	b.failure.Store(t.record.Failure)
	if err := f(t); err != nil {
		return err
	}
	return t.write()
}

func (t *transaction) read() error {
	data, err := os.ReadFile(t.cfg.Record)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		t.record, t.isNew = record{Format: recordFormat}, true
	case err != nil:
		return err
	default:
		if t.record, err = parseRecord(data); err != nil { // must not keep the program from starting
			t.cfg.Log.Error("the list of data backups is damaged; existing backups are neither restored nor deleted", "path", t.cfg.Record, "err", err)
			t.record = record{Format: recordFormat, Failure: &Failure{Reason: RecordDamaged}}
		}
	}
	t.stored, err = json.Marshal(t.record)
	return err
}

// write stores the record durably, if it has changed.
func (t *transaction) write() error {
	data, err := json.Marshal(t.record)
	if err != nil || bytes.Equal(data, t.stored) {
		return err
	}
	if err := t.step(); err != nil {
		return err
	}
	if err := durable.WriteVital(t.cfg.Record, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("save the list of data backups: %w", err)
	}
	t.stored, t.isNew = data, false
	t.failure.Store(t.record.Failure)
	return nil
}

// writeIfPossible is for changes that must not keep the program from starting on a full or read-only disk.
// It ends the transaction's changes.
func (t *transaction) writeIfPossible() (err error) {
	if err := t.write(); err != nil {
		t.cfg.Log.Warn("cannot update the list of data backups", "err", err)
	}
	t.stored, err = json.Marshal(t.record)
	return err
}

func (b *Backups) step() error {
	if b.beforeStep == nil {
		return nil
	}
	return b.beforeStep()
}

// makeBackup copies the data, and sets the checksum of e.
func (t *transaction) makeBackup(ctx context.Context, l *layout, e *entry) error {
	at, err := l.placeForBackup()
	if err != nil {
		return err
	}
	dir := at.path(e.Name)
	reserves := []string{t.cfg.Record}
	if !l.isOrdinary() {
		reserves = append(reserves, dir)
	}
	for _, path := range reserves { // the copy syncs the data's disk
		if err := os.WriteFile(path+reserveSuffix, make([]byte, reserveBytes), 0o600); err != nil {
			return err
		}
	}
	if err := t.copyDurably(ctx, l, l.root, dir); err != nil {
		return err
	}
	if e.Checksum, err = checksumOf(ctx, dir, maxReadBytes); err != nil {
		return err
	}
	if at == inside(l.root) {
		if err := t.makeSpare(ctx, l, e.Name); err != nil {
			t.cfg.Log.Warn("the data backup has no spare copy outside the program's directory", "err", err)
		}
	}
	return nil
}

// makeSpare copies the backup inside the directory to the place beside the configured path, if it is small.
func (t *transaction) makeSpare(ctx context.Context, l *layout, name string) error {
	at := beside(l.data)
	if !l.isRecognizable() || l.canRename(at) { // placeForBackup has found the place unusable
		return nil
	}
	u, err := l.measure()
	if err != nil {
		return err
	}
	free, err := freeBytes(filepath.Dir(l.data))
	if err != nil || u.bytes > min(maxSpareBytes, free/spareDivisor) {
		return err
	}
	return t.copyDurably(ctx, l, inside(l.root).path(name), at.path(name))
}

// isAbsent reports whether the copy that e describes may be on a disk that is not present.
func (l *layout) isAbsent(e *entry) bool {
	return !(e.Source.isRecognizable() && l.is(e.Source)) && !slices.ContainsFunc(l.find(e.Name), l.canRename)
}

// collect writes the record, and then deletes the obsolete copies. A copy that cannot be deleted does not
// prevent an update; the next call tries again.
func (t *transaction) collect() error {
	if err := t.write(); err != nil || len(t.Copies) == 0 {
		return err
	}
	l, err := examine(t.cfg.Data)
	if err != nil {
		return err
	}
	var absent []*entry
	for _, e := range slices.Clone(t.Copies) {
		isAbsent := l.isAbsent(e)
		if isAbsent && !e.isBackup() && e.From == "" {
			absent = append(absent, e)
		}
		if e.State != obsolete {
			continue
		}
		if err := l.removeCopies(e.Name, l.places()); err != nil {
			t.cfg.Log.Warn("cannot delete an obsolete copy of the program's data", "err", err)
		} else if !isAbsent {
			t.forget(e)
		}
	}
	for _, e := range absent[:max(0, len(absent)-maxAbsent)] {
		t.forget(e)
	}
	return t.write()
}

// removeCopies removes the copies with the given name from some places.
func (l *layout) removeCopies(name string, from []place) (err error) {
	for _, p := range from {
		err = errors.Join(err, l.remove(p.path(name)+reserveSuffix), l.remove(p.path(name)))
	}
	return err
}
