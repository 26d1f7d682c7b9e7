package databackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

// A usage sums up the files of a backup.
type usage struct {
	files   int
	bytes   int64
	largest string
	most    int64 // the size of largest
}

func (u *usage) add(path string, e fs.DirEntry, err error) error {
	var info fs.FileInfo
	if err == nil {
		info, err = e.Info()
	}
	if errors.Is(err, fs.ErrNotExist) { // the program is still running
		return nil
	} else if err != nil {
		return err
	}
	if u.files++; info.Mode().IsRegular() {
		if u.bytes += info.Size(); info.Size() > u.most {
			u.largest, u.most = path, info.Size()
		}
	}
	return nil
}

// measure sums up the files that a backup would have.
func (l *layout) measure() (u usage, err error) {
	err = l.walk(l.root, ".", func(_ string, paths []string) error {
		for _, p := range paths {
			if err := filepath.WalkDir(p, u.add); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return u, fmt.Errorf("cannot read the data for its backup: %w", err)
	}
	return u, nil
}

func freeBytes(dir string) (int64, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return 0, fmt.Errorf("determine the free space of %s: %w", dir, err)
	}
	return int64(disk.Bavail) * int64(disk.Bsize), nil //nolint:unconvert // its type differs by system
}

// CheckSpace returns an error if the data's disk has too little space for a backup. It requires 1.5 times
// the size of the data, unless the file system supports reflinks.
func (b *Backups) CheckSpace(ctx context.Context) error {
	return b.transact(ctx, func(t *transaction) error {
		if err := t.collect(); err != nil {
			return err
		}
		return t.checkSpace(ctx)
	})
}

func (t *transaction) checkSpace(ctx context.Context) error {
	l, err := examine(t.cfg.Data)
	if err != nil {
		return err
	}
	u, err := l.measure()
	if err != nil {
		return err
	}
	if err := localfs.CheckMoreInodes(l.root, u.files); err != nil {
		return fmt.Errorf("%w (for the data backup)%s", err, t.spaceHint(l))
	}
	free, err := freeBytes(l.root)
	if err != nil || free >= u.bytes+u.bytes/2 {
		return err
	}
	probe := inside(l.root).path(probeName)
	if l.isOrdinary() {
		probe = beside(l.root).path(probeName)
	}
	if err := l.remove(probe); err != nil {
		return err
	}
	// With --remove-destination, cp does not follow a symlink that the program creates meanwhile.
	if t.copy(ctx, reflinkOption, "--remove-destination", "-T", u.largest, probe) != nil {
		err = fmt.Errorf("no disk space for the data backup: %d MiB of data, %d MiB free%s", u.bytes>>20, free>>20, t.spaceHint(l))
	}
	return errors.Join(err, l.remove(probe))
}

// spaceHint names the replaced data, which only a person may delete before the next commit.
func (t *transaction) spaceHint(l *layout) string {
	var paths []string
	for _, e := range t.Copies {
		if e.Replaced && e.From == "" {
			paths = append(paths, lists.Map(l.find(e.Name), func(p place) string { return p.path(e.Name) })...)
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return "; move or delete the data that a rollback has replaced: " + strings.Join(paths, ", ")
}
