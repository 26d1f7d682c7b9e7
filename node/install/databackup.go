package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/databackup"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// With RestoreData, $STARLING_DATA is backed up before a newer release can modify it, while no payload runs.

// restoresData reports whether the robot's settings or the release in either slot enable RestoreData. A
// rollback needs the backup that the release which it replaces has requested.
func (d *DirSlot) restoresData() bool {
	if d.cfg.RestoreData || d.cfg.Settings.RestoreData != nil {
		return d.cfg.RestoreData || d.cfg.Settings.RestoresData()
	}
	return slices.ContainsFunc([]update.Slot{update.A, update.B}, func(slot update.Slot) bool {
		s, err := settingsIn(d.SlotDir(slot), manifest.Settings{})
		return err != nil || s.RestoresData() // damaged settings must not discard a backup
	})
}

func (d *DirSlot) newBackups() *databackup.Backups {
	return databackup.New(databackup.Config{
		Data: d.cfg.Data, Record: filepath.Join(d.dir, "backups.json"), Launcher: d.cfg.Launcher.impl, Log: d.log,
		Release: func(s update.Slot) manifest.Digest { return d.installed(s).Manifest },
	})
}

// RestoreFailure returns why a rollback has not restored the data, or "". It may be called from any
// goroutine. The failure lasts until the commit of a later update.
func (d *DirSlot) RestoreFailure() string {
	if f := d.backups.Failure(); f != nil {
		return f.String()
	}
	return ""
}

// findBackups reads the backups when the node starts. p is the running payload, or nil. After an
// error, the next start of a payload tries again.
func (d *DirSlot) findBackups(ctx context.Context, p *process) {
	slot, _ := d.read(linkCurrent)
	if p != nil {
		slot = p.Slot
	}
	err := d.migrateBackups(ctx, slot, p != nil)
	if err == nil && p != nil {
		err = d.backups.Running(ctx, slot)
	}
	if err != nil {
		d.log.Warn("cannot read the data backups", "err", err)
	}
}

func (d *DirSlot) migrateBackups(ctx context.Context, s update.Slot, running bool) error {
	return d.backups.Migrate(ctx, databackup.LegacyFacts{
		Enabled: d.cfg.RestoreData || d.cfg.Settings.RestoresData(), Slot: s, Running: running,
		Installed: func(s update.Slot) (uint64, time.Time) { return d.installed(s).Counter, d.installedAt(s) },
	})
}

// restoreData restores the data backup of slot s, if there is one. Call it only while no payload is running.
func (d *DirSlot) restoreData(ctx context.Context, s update.Slot) error {
	if err := d.migrateBackups(ctx, s, false); err != nil {
		return err
	}
	restored, err := d.backups.Restore(ctx, s)
	if restored {
		return errors.Join(err, fsutil.Remove(filepath.Join(d.dir, chownedFile))) // the restored files may have another owner
	}
	return err
}

// commitData deletes the data that earlier rollbacks have replaced. s is the slot that was just committed.
func (d *DirSlot) commitData(ctx context.Context, s update.Slot) {
	if at, ok := d.read(linkCurrent); !ok || at != s {
		return
	}
	if err := d.backups.Commit(ctx, s); err != nil {
		d.log.Warn("replaced data not removed; retrying at a later commit", "err", err)
	}
}

// needsBackup reports whether the data directory must be backed up before switching to p. Backups
// are made only if RestoreData is set, and never for a rollback (back is true). A switch to a newer
// release needs a backup. A switch to an older release needs a backup only if that release has no
// backup of its own to restore.
func (d *DirSlot) needsBackup(ctx context.Context, from update.Slot, p Payload, back bool) (bool, error) {
	if back || !d.restoresData() {
		return false, nil
	}
	if p.Release.Counter >= d.installed(from).Counter {
		return true, nil
	}
	has, err := d.backups.Has(ctx, p.Slot)
	return !has, err
}

// checkBackup checks that there is enough disk space for a data backup. It runs before the payload
// is stopped, so that the payload is not stopped for a switch that would then fail.
func (d *DirSlot) checkBackup(ctx context.Context, p Payload, back bool) error {
	from, linked := d.read(linkCurrent)
	if !linked || from == p.Slot {
		return nil
	}
	needed, err := d.needsBackup(ctx, from, p, back)
	if err == nil && needed {
		err = d.backups.CheckSpace(ctx)
	}
	if err != nil {
		return outcome.Refuse(err.Error(), ErrLater)
	}
	return nil
}

// backUpData backs up the data directory, if necessary, after the old payload has stopped and
// before the new one starts. If the backup fails, it restarts the old payload.
func (d *DirSlot) backUpData(ctx context.Context, p Payload, back bool) error {
	from, linked := d.read(linkCurrent)
	switch {
	case !linked || from == p.Slot:
		return nil
	case !d.restoresData():
		return d.backups.Drop(ctx, update.A, update.B) // backups from when RestoreData was enabled are stale
	}
	needed, err := d.needsBackup(ctx, from, p, back)
	if err == nil && needed {
		err = d.backups.Save(ctx, from)
	}
	if err == nil {
		return nil
	}
	if err := d.Start(ctx, Payload{Slot: from}); err != nil {
		return fmt.Errorf("restart the program after a failed data backup: %w", err)
	}
	return outcome.Refuse("data backup failed: "+strings.ReplaceAll(err.Error(), "\n", "; "), ErrLater)
}

// An installedFile identifies the release in a slot. It ensures that a data backup is restored only
// for the release that the backup was made for.
type installedFile struct {
	Manifest manifest.Digest `json:"manifest"`
	Counter  uint64          `json:"counter"`
}

func (d *DirSlot) installedPath(s update.Slot) string {
	return filepath.Join(d.dir, "installed-"+s.String()+".json")
}

// installed returns a slot's installedFile, or the zero value if it has none.
func (d *DirSlot) installed(s update.Slot) (f installedFile) {
	data, err := os.ReadFile(d.installedPath(s))
	if err == nil {
		err = json.Unmarshal(data, &f)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("cannot read the record of the slot's release", "slot", s, "err", err)
		return installedFile{}
	}
	return f
}

// installedAt returns when a slot's installedFile was written, or the zero time if it has none.
func (d *DirSlot) installedAt(s update.Slot) time.Time {
	info, err := os.Stat(d.installedPath(s))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// recordInstalled writes the installedFile for p's slot, and drops the data backup of the image
// that was in the slot before. If the file cannot be written, the slot's data backup is later
// restored only in a rollback.
func (d *DirSlot) recordInstalled(ctx context.Context, p Payload) error {
	was, is := d.installed(p.Slot), installedFile{p.Manifest, p.Release.Counter}
	if was == is {
		return nil
	}
	if was.Manifest != is.Manifest { // a release that was committed in place changes only the counter
		if err := d.backups.Drop(ctx, p.Slot); err != nil {
			return err
		}
	}
	data, err := json.Marshal(is)
	if err == nil {
		err = durable.WriteVital(d.installedPath(p.Slot), append(data, '\n'), 0o644)
	}
	if err != nil {
		d.log.Warn("cannot record the slot's release", "slot", p.Slot, "err", err)
		if err := fsutil.Remove(d.installedPath(p.Slot)); err != nil {
			return err
		}
	}
	return nil
}
