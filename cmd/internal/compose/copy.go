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

	project, realProject string        // the project's folder, as given and without links
	expected             []string      // directories that the current mount may use without a warning
	links                []outsideLink // found in the current mount
}

type entry struct {
	source string
	mode   fs.FileMode
}

// An outsideLink is a symbolic link that leaves both the project and the mounted tree.
type outsideLink struct {
	name, target string
	size         int64
}

func newCopier(dir, project string) (*copier, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	real, err := filepath.EvalSymlinks(project)
	return &copier{dir: dir, dirInfo: info, project: project, realProject: real, entries: map[string]entry{}}, err
}

// add adds the tree at source to the list of files to copy. name is the tree's path in the release.
// add returns the tree's size, and the tree's symbolic links whose targets are outside both the
// project and the tree.
func (c *copier) add(ctx context.Context, source, name string) (int64, []outsideLink, error) {
	rel, err := filepath.Rel(c.project, source)
	if err != nil {
		return 0, nil, err
	}
	c.links, c.expected = nil, []string{c.realProject, filepath.Join(c.realProject, rel)}
	size, err := c.plan(ctx, source, name, nil)
	return size, c.links, err
}

// plan is like the method list, but also detects external links. If source is a symbolic link whose
// target is outside the directories in c.expected, plan records it in c.links.
func (c *copier) plan(ctx context.Context, source, name string, parents []fs.FileInfo) (int64, error) {
	real, unresolved := filepath.EvalSymlinks(source)
	if unresolved != nil || slices.ContainsFunc(c.expected, func(dir string) bool { return isWithin(real, dir) }) {
		return c.list(ctx, source, name, parents)
	}
	c.expected = append(c.expected, real)
	size, err := c.list(ctx, source, name, parents)
	c.expected, c.links = c.expected[:len(c.expected)-1], append(c.links, outsideLink{name, real, size})
	return size, err
}

func isWithin(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// list records the entries of the tree at source, and returns its size.
func (c *copier) list(ctx context.Context, source, name string, parents []fs.FileInfo) (size int64, err error) {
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
		return 0, fmt.Errorf("cannot add %s: the mounts exceed the limit of %s or %d files: mount smaller directories",
			source, human.FormatBytes(maxReleaseBytes), manifest.MaxEntries)
	case info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0:
		return 0, fmt.Errorf("%s is a socket, pipe or device, which a release cannot contain: remove it", source)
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

// copy copies the entries that copier.add has listed.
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
