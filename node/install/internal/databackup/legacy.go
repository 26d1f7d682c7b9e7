package databackup

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node/update"
)

// Older builds keep no record, and name their copies after a slot, beside or inside the configured path:
//
//	of-a     the data as the release in slot a left it
//	in-a     a backup whose entries are being moved into the directory
//	out      the entries that have been moved out so far
//	new      a copy in progress
//	reserve  disk space for moving the entries

// legacyReadBytes replaces maxReadBytes for the backups of older builds, because the node's start waits
// for their checksums.
const legacyReadBytes = 32 << 20

func legacyName(s update.Slot) string { return "of-" + s.String() }

// LegacyFacts are what Migrate needs to judge the backups of an older build.
type LegacyFacts struct {
	Enabled bool        // the robot makes backups
	Slot    update.Slot // the slot that is running, or about to start
	Running bool
	// Installed returns the counter of a slot's release, and when it was installed. Both are zero if unknown.
	Installed func(update.Slot) (counter uint64, at time.Time)
}

// Migrate completes a restore that an older build has begun, and adds that build's backups to the record.
//
// A backup inside the data directory may have come with another robot's disk, or be left from an earlier
// release. It is accepted only until there is a record, and only if it is newer than its slot's release.
func (b *Backups) Migrate(ctx context.Context, facts LegacyFacts) error {
	return b.transact(ctx, func(t *transaction) error {
		places := []place{beside(b.cfg.Data), inside(b.cfg.Data)}
		if !facts.Running {
			if err := t.finishLegacyRestore(places); err != nil {
				return err
			}
		}
		if err := t.renameLegacy(places); err != nil {
			return err
		}
		// An empty directory may be the mount point of a disk that is not mounted yet.
		isFirst := t.isNew && facts.Enabled && !isEmpty(b.cfg.Data)
		if isFirst {
			t.stored = nil // write the record even if it is empty
		}
		for _, s := range slots {
			old := places[0].path(legacyName(s))
			if !isDir(old) && !isFirst {
				continue
			}
			counter, installed := facts.Installed(s)
			if !isDir(old) {
				if old = places[1].path(legacyName(s)); !isDirNewerThan(old, installed) {
					continue
				}
			}
			other, _ := facts.Installed(s.Other())
			isOlder := counter != 0 && counter < other // otherwise a rollback may have replaced this data
			if err := t.adopt(ctx, s, old, !isOlder); err != nil {
				return err
			}
		}
		err := t.write()
		if err == nil {
			err = t.renameLegacy(places)
		}
		if err != nil && t.backup(facts.Slot) == nil { // the program needs no restore, and may start on a read-only disk
			t.cfg.Log.Warn("cannot add the data backups of an older version of Starling to the list", "err", err)
			return t.read()
		}
		return err
	})
}

func (t *transaction) finishLegacyRestore(places []place) error {
	a, b := places[0].path(legacyName(update.A)), places[0].path(legacyName(update.B))
	if isDir(a) && isDir(b) && (!exists(t.cfg.Data) || isDir(t.cfg.Data) && os.Remove(t.cfg.Data) == nil) {
		// The restore was interrupted between its two renames. Complete it in favour of slot a; adopt
		// makes the other directory the backup of slot b.
		if err := t.commit(a, t.cfg.Data); err != nil {
			return err
		}
	}
	for _, p := range places {
		for _, s := range slots {
			backup := p.path("in-" + s.String())
			if !isDir(backup) {
				continue
			}
			l, err := examine(t.cfg.Data)
			if err != nil {
				return err
			}
			if err := t.exchange(l, backup, p.path("out"), p.path(legacyName(s.Other()))); err != nil {
				return err
			}
		}
	}
	return nil
}

// adopt adds the backup in dir to the record.
func (t *transaction) adopt(ctx context.Context, s update.Slot, dir string, replaced bool) error {
	l, err := examine(t.cfg.Data)
	if err != nil {
		return err
	}
	l.addLabel()
	sum, err := checksumOf(ctx, dir, legacyReadBytes)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil { // the backup then fails its check
		t.cfg.Log.Warn("cannot read a data backup of an older version of Starling", "path", dir, "err", err)
	}
	t.retire(s)
	t.Copies = append(t.Copies, &entry{
		Name: newName(s), State: due, Slot: s, Release: t.cfg.Release(s), Source: l.identity, Checksum: sum, Replaced: replaced, Legacy: true,
	})
	t.cfg.Log.Info("found a data backup of an older version of Starling; earlier damage to it cannot be detected", "path", dir)
	return nil
}

// renameLegacy gives adopted backups their unique names.
func (t *transaction) renameLegacy(places []place) error {
	for _, e := range t.Copies {
		if !e.Legacy {
			continue
		}
		l, err := examine(t.cfg.Data)
		if err != nil {
			return err
		}
		old := legacyName(e.Slot)
		i := slices.IndexFunc(places, func(p place) bool { return isDir(p.path(old)) })
		if i >= 0 && len(l.find(e.Name)) == 0 {
			p := places[i]
			if err := errors.Join(l.remove(p.path("new")), t.commit(p.path(old), p.path(e.Name))); err != nil {
				return err
			}
			if reserve := p.path("reserve"); exists(reserve) {
				if err := t.rename(reserve, p.path(e.Name)+reserveSuffix); err != nil {
					return err
				}
			}
		}
		e.Legacy = false
	}
	return nil
}

// isEmpty reports whether no entry of dir can be read.
func isEmpty(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return true
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	return err != nil
}

func isDirNewerThan(path string, t time.Time) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir() && !t.IsZero() && !info.ModTime().Before(t)
}
