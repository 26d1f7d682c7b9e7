package databackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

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

// CheckSpace returns an error if the data's disk has no room for a backup. It requires 1.5 times the size
// of the data, unless the file system supports reflinks.
func (b Backups) CheckSpace(ctx context.Context) error {
	l, err := examine(b.Data)
	if err != nil {
		return err
	}
	var u usage
	var disk unix.Statfs_t
	err = l.walk(l.root, ".", func(_ string, paths []string) error {
		for _, p := range paths {
			if err := filepath.WalkDir(p, u.add); err != nil {
				return err
			}
		}
		return unix.Statfs(l.root, &disk)
	})
	if err != nil {
		return fmt.Errorf("cannot read the data for its backup: %w", err)
	}
	if err := localfs.CheckMoreInodes(l.root, u.files); err != nil {
		return fmt.Errorf("%w (for the data backup)", err)
	}
	free := int64(disk.Bavail) * int64(disk.Bsize) //nolint:unconvert // its type differs by system
	if free >= u.bytes+u.bytes/2 {
		return nil
	}
	if err := l.remove(l.partial()); err != nil {
		return err
	}
	// With --remove-destination, cp does not follow a symlink that the program creates meanwhile.
	if b.copy(ctx, reflinkOption, "--remove-destination", "-T", u.largest, l.partial()) != nil {
		err = fmt.Errorf("no disk space for the data backup: %d MiB of data, %d MiB free", u.bytes>>20, free>>20)
	}
	return errors.Join(err, l.remove(l.partial()))
}
