package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// mountPoints lists the mount points inside a tree, relative to its root. A program may mount its data
// there, so the store changes nothing at or below them. They may hide only entries without content.
type mountPoints []string

// scanMounts updates t.mounts. It reads the mount table, because a bind mount from the same file system
// has the tree's device number.
func (t *tree) scanMounts() error {
	root, err := filepath.Abs(t.dir)
	if err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	var all []*mountinfo.Info
	if err == nil {
		all, err = mountinfo.GetMounts(mountinfo.PrefixFilter(root))
	}
	if errors.Is(err, fs.ErrNotExist) { // the tree was moved, or /proc is not mounted
		return nil
	} else if err != nil {
		return fmt.Errorf("list the mount points in %s: %w", t.dir, err)
	}
	var found mountPoints
	for _, m := range all {
		if p, below := strings.CutPrefix(m.Mountpoint, root+"/"); below {
			found = append(found, p)
		}
	}
	t.mounts.Store(&found)
	return nil
}

// mountOver returns the mount point at or above p, or "".
func (t *tree) mountOver(p string) string {
	return lists.First(*t.mounts.Load(), func(m string) bool { return strings.HasPrefix(p+"/", m+"/") })
}

// hasMountBelow reports whether the directory p contains a mount point.
func (t *tree) hasMountBelow(p string) bool {
	return slices.ContainsFunc(*t.mounts.Load(), func(m string) bool { return p == "." || strings.HasPrefix(m, p+"/") })
}

// isPlaceholder reports whether e is a directory or an empty file, such as .gitkeep, that a mount hides.
func (t *tree) isPlaceholder(e *manifest.Entry) bool {
	return e.Kind != manifest.Link && e.Bytes == 0 && t.mountOver(e.Path) != ""
}

// checkOwn returns an error if p belongs to a mount inside the tree.
func (t *tree) checkOwn(p string) error {
	if m := t.mountOver(p); m != "" {
		return fmt.Errorf("%s is a mount point that hides the release's file %s: unmount it", path.Join(t.dir, m), p)
	}
	return nil
}
