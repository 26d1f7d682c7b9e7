// Package recordfile stores the record of an update on disk. A power cut at any moment leaves
// either the old or the new record.
//
// Save writes and syncs a temporary file, renames the old record to ".prev", renames the new one
// into place, and syncs the directory. Load never guesses at damaged data. It falls back to the
// previous copy, or else to an empty record, and reports this.
package recordfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/update"
)

// ErrLost is returned by Load when a record exists but no copy of it is readable. The caller should
// then give the Updater a zero record and set Restarted.Lost. The Updater then runs the slot that
// the driver has marked as committed, or else the current slot.
var ErrLost = errors.New("recordfile: no readable copy of the record")

// A File is the record of one component. It is not safe for concurrent use.
type File struct {
	path      string
	component string
}

// New returns the File for a component's update record. The record is stored at path, and the File
// also uses path with the suffixes ".prev" and ".tmp". The directory must exist and be outside both
// slots.
func New(path, component string) *File { return &File{path: path, component: component} }

// Load reads the record, or returns a new one if none exists. If the newest copy is damaged, it
// returns the previous one together with an error. If both are damaged, it returns a new record and
// an error that wraps ErrLost.
func (f *File) Load() (update.Record, error) {
	rec, err := f.read(f.path)
	if err == nil {
		return rec, nil
	}
	prev, prevErr := f.read(f.path + ".prev")
	if prevErr == nil {
		if errors.Is(err, fs.ErrNotExist) {
			return prev, nil // Save was interrupted between its two renames
		}
		return prev, fmt.Errorf("record of %s: %w; using the previous copy", f.component, err)
	}
	fresh := update.NewRecord(f.component)
	if errors.Is(err, fs.ErrNotExist) && errors.Is(prevErr, fs.ErrNotExist) {
		return fresh, nil
	}
	return fresh, fmt.Errorf("record of %s: %w: %w; previous copy: %w", f.component, ErrLost, err, prevErr)
}

func (f *File) read(path string) (update.Record, error) {
	data, err := bounded.ReadHead(path, update.MaxRecordBytes+1)
	if err != nil {
		return update.Record{}, err
	}
	rec, err := update.DecodeRecord(data)
	if err != nil {
		return update.Record{}, err
	}
	if rec.Component != f.component {
		return update.Record{}, fmt.Errorf("%w: it belongs to component %q", update.ErrInvalid, rec.Component)
	}
	return rec, nil
}

// Save writes rec durably. After an error, the file holds either the old or the new record.
func (f *File) Save(rec update.Record) error {
	if err := rec.Check(); err != nil {
		return err
	}
	tmp := f.path + ".tmp"
	// A robot must be able to record its progress even on a full disk.
	if err := durable.Retry(tmp, func() error { return writeSync(tmp, rec.Encode()) }); err != nil {
		return fmt.Errorf("save record of %s: %w", f.component, err)
	}
	// A damaged newest copy must not replace a readable previous one.
	if _, err := f.read(f.path); err == nil {
		if err := os.Rename(f.path, f.path+".prev"); err != nil {
			return fmt.Errorf("save record of %s: %w", f.component, err)
		}
	}
	if err := os.Rename(tmp, f.path); err != nil {
		return fmt.Errorf("save record of %s: %w", f.component, err)
	}
	if err := durable.SyncDir(filepath.Dir(f.path)); err != nil {
		return fmt.Errorf("save record of %s: %w", f.component, err)
	}
	return nil
}

func writeSync(path string, data []byte) error {
	out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = out.Write(data)
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
