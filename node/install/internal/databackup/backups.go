// Package databackup keeps a copy of a program's data directory for each slot.
//
//	data.of-a     the data as the release in slot a left it
//	data.new      a copy in progress
//	data.in-a     a backup whose entries are being moved into the directory
//	data.out      the entries that have made room for them so far
//	data.reserve  disk space for moving the entries, in case the release fills the disk
//
// A running slot never has a backup. Every start therefore first restores the slot's backup, if there is
// one. This covers rollbacks, deliberate downgrades and a power cut at any step. The data of the other
// release becomes that slot's backup in turn.
//
// An ordinary directory is renamed as a whole, which needs no disk space. If it is a symlink or a mount
// involves it, its entries are renamed instead. The backups must then be on its mount, so they are inside a
// symlinked or mounted directory. Mount points below the directory are neither copied nor moved.
package databackup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// reflinkOption makes cp fail unless the file system can share blocks between files.
	reflinkOption = "--reflink=always"
	// namesPerCopy keeps the arguments of cp below the kernel's limit.
	namesPerCopy = 1000
	reserveBytes = 256 << 10
	maxOutput    = 4 << 10
)

var slots = []update.Slot{update.A, update.B}

// Backups manages the backups of one data directory.
type Backups struct {
	Data     string
	Launcher command.Launcher // starts cp

	beforeRename func() error // lets tests interrupt a restore; usually nil
}

// Has reports whether there is a backup for a slot, or a restore is unfinished.
func (b Backups) Has(s update.Slot) bool {
	return slices.ContainsFunc(places(b.Data), func(p place) bool { return isDir(p.of(s)) || isDir(p.in(s)) || isDir(p.in(s.Other())) })
}

// Save replaces all backups with a copy of the data for a slot. The program must not be running.
func (b Backups) Save(ctx context.Context, s update.Slot) error {
	l, err := b.open()
	if err != nil {
		return err
	}
	if l.isOrdinary() { // the data has moved, and its copy must not include earlier backups
		if err := errors.Join(l.remove(places(b.Data)[1].of(update.A)), l.remove(places(b.Data)[1].of(update.B))); err != nil {
			return err
		}
	}
	if err := b.copyAside(ctx, l, l.root); err != nil {
		return err
	}
	if err := b.Drop(slots...); err != nil {
		return err
	}
	if !l.isOrdinary() {
		if err := durable.WriteFile(l.reserve(), make([]byte, reserveBytes), 0o600); err != nil {
			return errors.Join(err, l.remove(l.partial()))
		}
	}
	return b.commit(l.partial(), l.of(s))
}

// Drop removes the backups of the given slots.
func (b Backups) Drop(of ...update.Slot) error {
	if !slices.ContainsFunc(of, b.Has) {
		return nil
	}
	l, err := b.open()
	if err != nil {
		return err
	}
	for _, s := range of {
		for _, p := range places(b.Data) {
			err = errors.Join(err, l.remove(p.of(s)))
		}
	}
	return err
}

// Restore exchanges the data with the backup of a slot, if there is one, and returns where the replaced
// data is. The program must not be running. After an interruption, it can be called for either slot.
func (b Backups) Restore(ctx context.Context, s update.Slot) (aside string, err error) {
	if !b.Has(s) {
		return "", nil
	}
	if _, err := os.Lstat(b.Data); errors.Is(err, os.ErrNotExist) { // interrupted between the two renames of an ordinary directory
		return "", b.commit(place(b.Data).of(s), b.Data)
	}
	l, err := b.open()
	if err != nil {
		return "", err
	}
	for _, p := range places(b.Data) {
		if err := b.fetch(ctx, l, p, s); err != nil {
			return "", err
		}
	}
	if !isDir(l.of(s)) {
		return "", nil
	}
	if err := errors.Join(b.Drop(s.Other()), fsutil.Remove(l.reserve())); err != nil {
		return "", err
	}
	if aside = l.of(s.Other()); l.isOrdinary() {
		if err := b.rename(b.Data, aside); err != nil {
			return "", err
		}
		return aside, b.commit(l.of(s), b.Data)
	}
	if err := b.commit(l.of(s), l.in(s)); err != nil {
		return "", err
	}
	return aside, b.exchange(l, s)
}

// fetch moves a backup to the data's mount. An older build has stored it elsewhere, or the data has moved.
func (b Backups) fetch(ctx context.Context, l *layout, from place, s update.Slot) error {
	if from == l.place || !isDir(from.of(s)) {
		return nil
	}
	if !isDir(l.of(s)) {
		if err := b.copyAside(ctx, l, from.of(s)); err != nil {
			return err
		}
		if err := b.commit(l.partial(), l.of(s)); err != nil {
			return err
		}
	}
	return errors.Join(l.remove(from.of(s)), durable.SyncDir(filepath.Dir(from.of(s))))
}

// open examines the directory, and completes an interrupted restore.
func (b Backups) open() (*layout, error) {
	l, err := examine(b.Data)
	for _, s := range slots {
		if err == nil && isDir(l.in(s)) {
			err = b.exchange(l, s)
		}
	}
	return l, err
}

// exchange moves the data to the other slot's backup, and then the entries of l.in(s) into its place.
func (b Backups) exchange(l *layout, s update.Slot) error {
	if aside := l.of(s.Other()); fsutil.Missing(aside) {
		if err := b.move(l, l.root, l.out()); err != nil {
			return err
		}
		if err := b.commit(l.out(), aside); err != nil {
			return err
		}
	}
	if err := b.move(l, l.in(s), l.root); err != nil {
		return err
	}
	return errors.Join(l.remove(l.in(s)), durable.SyncDir(filepath.Dir(l.in(s))))
}

// move renames the entries of one directory into another, durably.
func (b Backups) move(l *layout, from, to string) error {
	err := l.transfer(from, to, func(paths []string, into string) error {
		for _, p := range paths {
			if err := b.rename(p, filepath.Join(into, filepath.Base(p))); err != nil {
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

// copyAside copies the entries of a directory to l.partial, durably.
func (b Backups) copyAside(ctx context.Context, l *layout, from string) (err error) {
	for _, options := range [][]string{{reflinkOption}, nil} { // a reflink copy takes neither time nor disk space
		if err := l.remove(l.partial()); err != nil {
			return err
		}
		if err = b.copyTree(ctx, l, from, options); err == nil {
			return syncDisk(l.partial())
		}
	}
	return errors.Join(err, l.remove(l.partial()))
}

func (b Backups) copyTree(ctx context.Context, l *layout, from string, options []string) error {
	if l.isOrdinary() {
		return b.copy(ctx, append(options, from, l.partial())...)
	}
	return l.transfer(from, l.partial(), func(paths []string, into string) error {
		for some := range slices.Chunk(paths, namesPerCopy) {
			if err := b.copy(ctx, slices.Concat(options, some, []string{into})...); err != nil {
				return err
			}
		}
		return nil
	})
}

// copy runs cp, which preserves owners, links, holes and extended attributes.
func (b Backups) copy(ctx context.Context, args ...string) error {
	out := &command.Tail{Max: maxOutput}
	if err := command.Run(ctx, b.Launcher, command.Job{Argv: append([]string{"cp", "-a"}, args...), Quiet: true, Stdout: out, Stderr: out}); err != nil {
		return fmt.Errorf("cp: %w: %s", err, outcome.Printable(outcome.LastLine(string(out.Data))))
	}
	return nil
}

// commit renames a directory within its parent, durably.
func (b Backups) commit(from, to string) error {
	if err := b.rename(from, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}

func (b Backups) rename(from, to string) error {
	if b.beforeRename != nil {
		if err := b.beforeRename(); err != nil {
			return err
		}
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
