// Package durable writes files atomically, so that after a power cut a file has either its complete
// old contents or its complete new contents. It also reserves disk space for files that must be
// writable on a full disk.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// activeTemps holds the names of the temporary files that this process is writing.
var activeTemps = struct {
	sync.Mutex
	names map[string]bool
}{names: map[string]bool{}}

// createTemp creates a temporary file for path. Sweep does not remove the file until the returned
// function has been called.
func createTemp(path string) (f *os.File, done func(), err error) {
	activeTemps.Lock()
	defer activeTemps.Unlock()
	f, err = os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return nil, nil, err
	}
	name := filepath.Base(f.Name())
	activeTemps.names[name] = true
	return f, func() {
		activeTemps.Lock()
		defer activeTemps.Unlock()
		delete(activeTemps.names, name)
	}, nil
}

// WriteFile atomically replaces the file at path with data. If it returns nil, the new contents
// survive a power cut. If only the final sync of the directory fails, the file may already have the
// new contents. After any other error, the old contents remain.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	return Replace(path, mode, func(f *os.File) error {
		if _, err := f.Write(data); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		return nil
	})
}

// Replace is like WriteFile, but the callback fill writes the contents. Replace lets the callback
// write a temporary file in the same directory. It then syncs that file, renames it to path, and
// syncs the directory. Errors from the callback are returned unchanged.
func Replace(path string, mode fs.FileMode, fill func(*os.File) error) error {
	dir, err := os.Open(filepath.Dir(path)) // first, so that a failure changes nothing
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	f, done, err := createTemp(path)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, dir.Close()))
	}
	defer done()
	if err := fill(f); err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()), dir.Close())
	}
	if err = errors.Join(f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, os.Remove(f.Name()), dir.Close()))
	}
	return syncAndClose(dir)
}

// Sweep removes the temporary files that WriteFile left in dir after a power cut or a crash. No
// other process may be writing in dir. A missing dir is not an error.
func Sweep(dir string) error {
	activeTemps.Lock()
	defer activeTemps.Unlock()
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.Type().IsRegular() && isTempName(e.Name()) && !activeTemps.names[e.Name()] {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// isTempName reports whether name has the form of WriteFile's temporary files: ".NAME.NUMBER".
func isTempName(name string) bool {
	i := strings.LastIndexByte(name, '.')
	return i > 1 && name[0] == '.' && i+1 < len(name) && strings.Trim(name[i+1:], "0123456789") == ""
}

// WriteVital is like WriteFile, but if the disk is full, it frees space from the Reserve and tries
// again. Use it for the few files that must always be writable.
func WriteVital(path string, data []byte, mode fs.FileMode) error {
	return Retry(path, func() error { return WriteFile(path, data, mode) })
}

// MkdirAll is like os.MkdirAll, but the directories that it creates survive a power cut. Otherwise they
// could disappear together with the synced files in them.
func MkdirAll(dir string, mode fs.FileMode) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return os.MkdirAll(dir, mode)
	}
	if err := MkdirAll(parent, mode); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	return SyncDir(parent)
}

// SyncDir makes the directory entries of dir survive a power cut.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return syncAndClose(d)
}

func syncAndClose(dir *os.File) error {
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return fmt.Errorf("sync %s: %w", dir.Name(), err)
	}
	return nil
}
