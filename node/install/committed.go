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

// maxCommittedFile bounds what is written down of a committed slot, in bytes.
const maxCommittedFile = 16 << 10

// committedFile is the JSON form of what a slot runs. A slot is no use without it
// when all records are lost: nobody else on the robot knows the command.
type committedFile struct {
	Version string   `json:"version"`
	Run     []string `json:"run"`
}

// Commit writes down what the slot runs, then marks it.
func (d *DirSlot) Commit(ctx context.Context, p Payload) error {
	if len(p.Run) > 0 || !p.Release.IsZero() { // else the record was lost already
		data, err := json.Marshal(committedFile{p.Release.Version, p.Run})
		if err == nil {
			err = durable.WriteVital(d.committedPath(p.Slot), append(data, '\n'), 0o600)
		}
		if err != nil {
			return fmt.Errorf("commit slot %s: %w", p.Slot, err)
		}
	}
	if err := d.stopPrevious(ctx, p.Slot); err != nil { // before the mark: until that stands, Commit is called again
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

// known fills in what a lost record no longer says of p. A file that makes no sense
// says nothing.
func (d *DirSlot) withCommitted(p Payload) Payload {
	if len(p.Run) > 0 || !p.Release.IsZero() {
		return p
	}
	var f committedFile
	if err := fsutil.ReadJSON(d.committedPath(p.Slot), maxCommittedFile, &f); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("what the slot ran is not known", "slot", p.Slot, "err", err)
		return p
	}
	p.Run, p.Release.Version = f.Run, f.Version
	return p
}

// committedPath is the file that says what a slot ran when it was committed.
func (d *DirSlot) committedPath(s update.Slot) string {
	return filepath.Join(d.dir, "committed-"+s.String()+".json")
}
