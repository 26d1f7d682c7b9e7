package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const maxReleaseBytes int64 = manifest.MaxPieces * manifest.MaxPieceBytes

// A copier copies trees into the release's directory, following symbolic links. It lists
// everything first, so that a mount that is too large is refused before it fills the disk.
type copier struct {
	dir     string
	dirInfo fs.FileInfo
	entries map[string]entry // by path in the release
	bytes   int64
}

type entry struct {
	source string
	mode   fs.FileMode
}

func newCopier(dir string) (*copier, error) {
	info, err := os.Stat(dir)
	return &copier{dir: dir, dirInfo: info, entries: map[string]entry{}}, err
}

// plan lists the tree at source under name, and returns its size.
func (c *copier) plan(ctx context.Context, source, name string, parents []fs.FileInfo) (size int64, err error) {
	info, err := os.Stat(source)
	if err != nil || slices.ContainsFunc(parents, func(p fs.FileInfo) bool { return os.SameFile(p, info) }) {
		info, err = os.Lstat(source) // a dangling or circular link stays a link
	}
	if err != nil || os.SameFile(info, c.dirInfo) {
		return 0, err
	}
	if info.Mode().IsRegular() {
		size = info.Size()
	}
	if _, listed := c.entries[name]; !listed {
		c.entries[name] = entry{source, info.Mode()}
		c.bytes += size
	}
	switch {
	case c.bytes > maxReleaseBytes || len(c.entries) > manifest.MaxEntries:
		return 0, fmt.Errorf("at %s, the mounts exceed the limit of %s or %d files: mount smaller folders",
			source, human.FormatBytes(maxReleaseBytes), manifest.MaxEntries)
	case info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0:
		return 0, fmt.Errorf("%s is a socket, pipe or device, which a release cannot hold: remove it", source)
	case !info.IsDir():
		return size, ctx.Err()
	}
	children, err := os.ReadDir(source)
	for _, child := range children {
		n, err := c.plan(ctx, filepath.Join(source, child.Name()), filepath.Join(name, child.Name()), append(parents, info))
		if err != nil {
			return 0, err
		}
		size += n
	}
	return size, err
}

// copy copies what plan has listed.
func (c *copier) copy(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		if err := errors.Join(ctx.Err(), c.entries[name].copyTo(filepath.Join(c.dir, name))); err != nil {
			return fmt.Errorf("copy %s: %w", name, err)
		}
	}
	return nil
}

func (e entry) copyTo(target string) error {
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	if e.mode.IsDir() {
		return os.MkdirAll(target, e.mode.Perm()|0o700)
	}
	if e.mode&fs.ModeSymlink != 0 {
		link, err := os.Readlink(e.source)
		if err != nil {
			return err
		}
		return os.Symlink(link, target)
	}
	in, err := os.Open(e.source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, e.mode.Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
