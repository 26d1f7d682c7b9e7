package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/databackup"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// With RestoreData, $STARLING_DATA is backed up before a newer release can modify it, while no payload runs.

func (d *DirSlot) backups() databackup.Backups {
	return databackup.Backups{Data: d.cfg.Data, Launcher: d.cfg.Launcher.impl}
}

// restoreData restores the data backup of slot s, if there is one. Call it only while no payload is running.
func (d *DirSlot) restoreData(ctx context.Context, s update.Slot) error {
	aside, err := d.backups().Restore(ctx, s)
	if err == nil && aside != "" {
		d.log.Info("restored the program's data from its backup; the newer data was moved aside", "slot", s, "aside", aside)
		return fsutil.Remove(filepath.Join(d.dir, chownedFile)) // the restored files may have another owner
	}
	return err
}

// needsBackup reports whether the data directory must be backed up before switching to p. Backups
// are made only if RestoreData is set, and never for a rollback (back is true). A switch to a newer
// release needs a backup. A switch to an older release needs a backup only if that release has no
// backup of its own to restore.
func (d *DirSlot) needsBackup(from update.Slot, p Payload, back bool) bool {
	older := p.Release.Counter < d.installed(from).Counter && d.backups().Has(p.Slot)
	return d.cfg.RestoreData && !back && !older
}

// checkBackup checks that there is enough disk space for a data backup. It runs before the payload
// is stopped, so that the payload is not stopped for a switch that would then fail.
func (d *DirSlot) checkBackup(ctx context.Context, p Payload, back bool) error {
	if from, linked := d.read(linkCurrent); !linked || from == p.Slot || !d.needsBackup(from, p, back) {
		return nil
	}
	if err := d.backups().CheckSpace(ctx); err != nil {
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
	case !d.cfg.RestoreData:
		return d.backups().Drop(update.A, update.B) // backups from when RestoreData was enabled are stale
	case !d.needsBackup(from, p, back):
		return nil
	}
	err := d.backups().Save(ctx, from)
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

// recordInstalled writes the installedFile for p's slot, and deletes the data backup of the release
// that was in the slot before. If the file cannot be written, the slot's data backup is later
// restored only in a rollback.
func (d *DirSlot) recordInstalled(p Payload) error {
	is := installedFile{p.Manifest, p.Release.Counter}
	if d.installed(p.Slot) == is {
		return nil
	}
	if err := d.backups().Drop(p.Slot); err != nil {
		return err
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
