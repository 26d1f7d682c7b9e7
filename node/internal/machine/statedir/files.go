package statedir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
)

// Load reads a JSON file that Save wrote. ok is false if the file does not exist.
func Load[T any](path string) (v T, ok bool, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return v, false, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &v)
	}
	if err != nil {
		return v, false, fmt.Errorf("read %s: %w", path, err)
	}
	return v, true, nil
}

// Save atomically writes v as JSON.
func Save(path string, v any) error { return saveBy(durable.WriteFile, path, v) }

// SaveVital is like Save, but uses the reserved space if the disk is full.
func SaveVital(path string, v any) error { return saveBy(durable.WriteVital, path, v) }

func saveBy(write func(string, []byte, fs.FileMode) error, path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return write(path, append(data, '\n'), 0o600)
}

// ReadOptional reads a file, and returns nil without an error if it does not exist.
func ReadOptional(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// Remove removes a file if it exists. It checks first, because removing a missing file fails on a
// read-only file system.
func Remove(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// copySuffix is the suffix of backup copies.
const copySuffix = ".copy"

// A vitalFile is an essential file that no other member can provide. It has a backup copy.
type vitalFile struct {
	name  string
	other string // the file whose backup must be current for this file's backup to be used
	check func([]byte) error
}

var (
	keyFile        = vitalFile{"key", "membership", func(data []byte) error { _, err := openKey(data); return err }}
	membershipFile = vitalFile{"membership", "key", func(data []byte) error { _, err := openMembership(data); return err }}
	vitalFiles     = []vitalFile{keyFile, membershipFile}
)

// readVital reads a vital file, or its backup if the file is unusable. If the file has not been
// created yet, the error wraps fs.ErrNotExist.
func (d Dir) readVital(f vitalFile) ([]byte, error) {
	data, err := os.ReadFile(d.Path(f.name))
	if err == nil {
		err = f.check(data)
	}
	if err == nil || errors.Is(err, canonical.ErrFuture) {
		return data, err
	}
	// Use a backup only if the other file matches its own. Otherwise it may be left over from an
	// earlier membership.
	if !d.matchesBackup(f.other) {
		return nil, err
	}
	copied, bad := os.ReadFile(d.Path(f.name + copySuffix))
	if bad == nil {
		bad = f.check(copied)
	}
	if bad != nil {
		return nil, err
	}
	return copied, nil
}

// matchesBackup reports whether a file and its backup have the same contents.
func (d Dir) matchesBackup(name string) bool {
	a, err := os.ReadFile(d.Path(name))
	b, bad := os.ReadFile(d.Path(name + copySuffix))
	return err == nil && bad == nil && bytes.Equal(a, b)
}

// Repair restores damaged vital files from their backups and creates missing backups. It returns the
// names of the damaged files and any write errors.
func (d Dir) Repair() (damaged []string, err error) {
	var found [][]byte // parallel to vitalFiles; nil if unreadable, which the file's user reports
	for _, f := range vitalFiles {
		data, bad := d.readVital(f)
		if bad != nil {
			data = nil
		}
		found = append(found, data)
	}
	for i, f := range vitalFiles {
		if found[i] == nil || d.matchesBackup(f.name) {
			continue
		}
		was, bad := os.ReadFile(d.Path(f.name))
		if !bytes.Equal(was, found[i]) {
			damaged = append(damaged, f.name)
			if bad == nil {
				err = errors.Join(err, os.Rename(d.Path(f.name), d.Path(f.name+".damaged")))
			}
			err = errors.Join(err, durable.WriteFile(d.Path(f.name), found[i], 0o600))
		}
		err = errors.Join(err, durable.WriteFile(d.Path(f.name+copySuffix), found[i], 0o600))
	}
	return damaged, err
}
