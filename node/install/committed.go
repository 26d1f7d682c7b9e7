package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/update"
)

// maxCommittedFile is the size limit of a committedFile, in bytes.
const maxCommittedFile = 16 << 10

// committedFile records the version and command of a committed slot. If all update records are
// lost, this file is the robot's only remaining copy of the command.
type committedFile struct {
	Version string   `json:"version"`
	Run     []string `json:"run"`
}

// Commit records the slot's command and then marks the slot as committed.
func (d *DirSlot) Commit(ctx context.Context, p Payload) error {
	if len(p.Run) > 0 || !p.Release.IsZero() { // otherwise the update record is lost; keep the existing file
		data, err := json.Marshal(committedFile{p.Release.Version, p.Run})
		if err == nil {
			err = durable.WriteVital(d.committedPath(p.Slot), append(data, '\n'), 0o600)
		}
		if err != nil {
			return fmt.Errorf("commit slot %s: %w", p.Slot, err)
		}
	}
	if err := d.stopPrevious(ctx, p.Slot); err != nil { // must precede the mark, because Commit is retried only until the mark is set
		return err
	}
	if err := d.slots.Commit(ctx, p); err != nil {
		return err
	}
	d.containers.PruneImages(ctx, p.Slot)
	if err := d.containers.PruneVolumes(ctx, p.Slot); err != nil {
		d.log.Warn("unused volumes not removed; retrying at the next commit", "err", err)
	}
	return nil
}

// withCommitted returns p with the command and the version from the slot's committedFile. It fills
// them in only if p has neither a command nor a release, as happens when the update record is lost.
// A corrupt file is ignored.
func (d *DirSlot) withCommitted(p Payload) Payload {
	if len(p.Run) > 0 || !p.Release.IsZero() {
		return p
	}
	var f committedFile
	if err := fsutil.ReadJSON(d.committedPath(p.Slot), maxCommittedFile, &f); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("cannot determine which release the slot ran", "slot", p.Slot, "err", err)
		return p
	}
	p.Run, p.Release.Version = f.Run, f.Version
	return p
}

// committedPath returns the path of a slot's committedFile.
func (d *DirSlot) committedPath(s update.Slot) string {
	return filepath.Join(d.dir, "committed-"+s.String()+".json")
}
