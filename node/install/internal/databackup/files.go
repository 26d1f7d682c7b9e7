package databackup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

const (
	// reflinkOption makes cp fail unless the file system can share blocks between files.
	reflinkOption = "--reflink=always"
	// namesPerCopy keeps the arguments of cp below the kernel's limit.
	namesPerCopy = 1000
	maxOutput    = 4 << 10
)

// exchange moves the data to aside, and then a backup into its place. It collects the data in out until
// that is complete. After an interruption, it can be called again as long as the backup exists.
func (b *Backups) exchange(l *layout, backup, out, aside string) error {
	if !exists(aside) {
		if err := b.moveAside(l, out, aside); err != nil {
			return err
		}
	}
	if l.isOrdinary() && (!exists(l.root) || os.Remove(l.root) == nil) { // the driver may have created it again
		if err := b.commit(backup, l.root); !errors.Is(err, syscall.EXDEV) {
			return err
		}
	}
	if err := b.move(l, backup, l.root); err != nil {
		return err
	}
	return errors.Join(l.remove(backup), durable.SyncDir(filepath.Dir(backup)))
}

func (b *Backups) moveAside(l *layout, out, aside string) error {
	if l.isOrdinary() && !exists(out) {
		if err := os.MkdirAll(l.root, 0o755); err != nil { // the program may have deleted it
			return err
		}
		if err := b.commit(l.root, aside); !errors.Is(err, syscall.EXDEV) {
			return err
		}
	}
	if err := b.move(l, l.root, out); err != nil {
		return err
	}
	return b.commit(out, aside)
}

// move renames the entries of one directory into another, durably.
func (b *Backups) move(l *layout, from, to string) error {
	err := l.transfer(from, to, func(paths []string, into string) error {
		for _, p := range paths {
			if err := b.moveEntry(p, filepath.Join(into, filepath.Base(p))); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return syncDisk(to)
}

// moveEntry moves a file or a directory, and never overwrites one. The destination can exist if the
// data was used after an interruption.
func (b *Backups) moveEntry(from, to string) error {
	if isDir(from) && isDir(to) {
		return b.merge(from, to)
	}
	free := to
	for n := 1; exists(free); n++ {
		free = fmt.Sprintf("%s.~%d~", to, n)
	}
	if free != to {
		if err := b.rename(to, free); err != nil {
			return err
		}
	}
	err := b.rename(from, to)
	if !errors.Is(err, syscall.EXDEV) || !isDir(from) {
		return err
	}
	// overlayfs does not rename the directories of a lower layer.
	if err := errors.Join(os.Mkdir(to, 0o700), copyAccess(from, to)); err != nil {
		return err
	}
	return b.merge(from, to)
}

// merge moves the entries of one directory into another, and removes the first.
func (b *Backups) merge(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := b.moveEntry(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return os.Remove(from)
}

// copyDurably replaces the directory to with a copy of the data or of a backup.
func (b *Backups) copyDurably(ctx context.Context, l *layout, from, to string) (err error) {
	for _, options := range [][]string{{reflinkOption}, nil} { // a reflink copy takes neither time nor disk space
		if err := l.remove(to); err != nil {
			return err
		}
		if err = b.copyTree(ctx, l, from, to, options); err == nil {
			return syncDisk(to)
		}
	}
	return errors.Join(err, l.remove(to))
}

func (b *Backups) copyTree(ctx context.Context, l *layout, from, to string, options []string) error {
	if l.isOrdinary() {
		return b.copy(ctx, append(options, from, to)...)
	}
	return l.transfer(from, to, func(paths []string, into string) error {
		for some := range slices.Chunk(paths, namesPerCopy) {
			if err := b.copy(ctx, slices.Concat(options, some, []string{into})...); err != nil {
				return err
			}
		}
		return nil
	})
}

// copy runs cp, which preserves owners, links, holes and extended attributes.
func (b *Backups) copy(ctx context.Context, args ...string) error {
	out := &command.Tail{Max: maxOutput}
	if err := command.Run(ctx, b.cfg.Launcher, command.Job{Argv: append([]string{"cp", "-a"}, args...), Quiet: true, Stdout: out, Stderr: out}); err != nil {
		return fmt.Errorf("cp: %w: %s", err, outcome.Printable(outcome.LastLine(string(out.Data))))
	}
	return nil
}

// commit renames a directory within its parent, durably.
func (b *Backups) commit(from, to string) error {
	if err := b.rename(from, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}

func (b *Backups) rename(from, to string) error {
	if err := b.step(); err != nil {
		return err
	}
	err := os.Rename(from, to)
	if !errors.Is(err, os.ErrPermission) {
		return err
	}
	// Without root, a directory must be writable to get another parent.
	if info, failed := os.Lstat(from); failed == nil && info.IsDir() && os.Chmod(from, info.Mode()|0o200) == nil {
		return errors.Join(os.Rename(from, to), os.Chmod(to, info.Mode()))
	}
	return err
}
