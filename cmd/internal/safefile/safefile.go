// Package safefile writes files so that a crash or a power cut leaves no partial file in their
// place.
package safefile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// Files are replaced by writing a temporary file in the same directory and renaming it. After a
// power cut or a kill, the temporary file remains. The next command that writes the same path
// removes it.

// dirLockTimeout is how long to wait for a directory that another process has locked. Commands hold
// the exclusive lock only briefly, and writing proceeds even without the lock.
const dirLockTimeout = time.Second

// Write replaces a file atomically, and first removes the leftovers of earlier attempts. It writes
// directly to a device or pipe, such as /dev/null, which the rename would replace.
func Write(path string, data []byte, mode fs.FileMode) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return os.WriteFile(path, data, mode)
	}
	return Replacing(path, HiddenPrefix, func() error { return durable.WriteFile(path, data, mode) })
}

// WriteOutput is like Write for a path that the user has named. It replaces the target of a symbolic
// link, such as /dev/stdout, and not the link.
func WriteOutput(path string, data []byte, mode fs.FileMode) error {
	return Write(Resolve(path), data, mode)
}

// HiddenPrefix returns the name prefix of the hidden temporary files that the packages durable and
// bundle create while they write the named file.
func HiddenPrefix(name string) string { return "." + name + "." }

// PartPrefix returns the prefix of a file's visible temporary files.
func PartPrefix(name string) string { return name + ".part-" }

// Replacing removes the temporary files left by earlier attempts to write path, and then calls the
// function write. The function temporary maps the base name of path to the name prefix of those
// files. During the write, Replacing holds a shared lock on the directory, so that no other command
// removes a file that is being written.
func Replacing(path string, temporary func(name string) string, write func() error) error {
	dir := flock.New(filepath.Dir(path), flock.SetFlag(os.O_RDONLY))
	defer dir.Close() //nolint:errcheck // open for reading only
	if alone, err := dir.TryLock(); err == nil && alone {
		sweep(dir.Path(), temporary(filepath.Base(path)))
		if err := dir.Unlock(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), dirLockTimeout) // independent of the command's context, which may have expired
	defer cancel()
	_, _ = dir.TryRLockContext(ctx, time.Millisecond) // locks may be unsupported; write reports a missing directory
	return write()
}

// sweep removes the files in dir whose names consist of prefix and a number. Errors are ignored,
// because the write that follows does not depend on this cleanup.
func sweep(dir, prefix string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range entries {
		number, ok := strings.CutPrefix(e.Name(), prefix)
		if ok && number != "" && strings.Trim(number, "0123456789") == "" && e.Type().IsRegular() {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Resolve returns path with symbolic links resolved, or path itself if that fails.
func Resolve(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// Missing reports whether nothing exists at path.
func Missing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Create writes a new private file, which must not exist yet. It syncs the file, because the file
// may be on a USB stick that is about to be removed. On failure it leaves no file.
func Create(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return durable.SyncDir(filepath.Dir(path))
}

// ReplaceChecked replaces the file at path with verified content. The function fill writes a
// temporary file, and the function check verifies that file. Only then is the file renamed to path.
func ReplaceChecked(path string, fill func(*os.File) error, check func(path string) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return problem.New(api.Usage, "choose another output file: -o FILE.star", "%s exists and is not a regular file", path) // the rename would replace a device file
	}
	return Replacing(path, PartPrefix, func() error { return fillAndCheck(path, fill, check) })
}

func fillAndCheck(path string, fill func(*os.File) error, check func(path string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), PartPrefix(filepath.Base(path))+"*") // not hidden, so that users notice a leftover
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	err = fill(f)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = f.Chmod(0o644)
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = check(f.Name())
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return durable.SyncDir(filepath.Dir(path))
}

// TempDir creates a temporary directory whose path is short enough for Unix sockets, which allow
// 107 bytes.
func TempDir(pattern string) (string, error) {
	at := os.TempDir()
	if len(at) > 50 {
		at = "/tmp"
	}
	return os.MkdirTemp(at, pattern)
}
