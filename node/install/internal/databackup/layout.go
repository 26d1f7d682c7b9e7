package databackup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/moby/sys/mountinfo"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

// A place is the common prefix of the paths of the backups.
type place string

func (p place) of(s update.Slot) string { return string(p) + ".of-" + s.String() }
func (p place) in(s update.Slot) string { return string(p) + ".in-" + s.String() }
func (p place) out() string             { return string(p) + ".out" }
func (p place) reserve() string         { return string(p) + ".reserve" }
func (p place) partial() string         { return string(p) + ".new" }

// places returns the place beside a data directory, and the place inside it.
func places(data string) []place {
	return []place{place(filepath.Clean(data)), place(filepath.Join(data, fsutil.BackupPrefix))}
}

// isDir reports whether path is a directory, and not a symlink to one.
func isDir(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

// A layout describes how a data directory is mounted.
type layout struct {
	place          // for new backups
	root    string // the directory, without symlinks
	mounts  []*mountinfo.Info
	inside  bool     // the backups are inside the directory
	sources []string // the paths at or below root that bind mounts show elsewhere
}

func examine(data string) (*layout, error) {
	root, err := filepath.Abs(data)
	if err != nil {
		return nil, err
	}
	l := &layout{place: places(data)[0], root: root}
	if resolved, err := filepath.EvalSymlinks(root); err == nil { // otherwise reading it fails later
		l.root = resolved
	}
	if l.mounts, err = mountinfo.GetMounts(nil); err != nil {
		return nil, fmt.Errorf("list the mount points: %w", err)
	}
	if at, _ := l.mounted("."); at || !isDir(root) {
		l.place, l.inside = places(data)[1], true
	}
	disk := localfs.MountOf(l.mounts, l.root)
	onDisk := filepath.Join(disk.Root, strings.TrimPrefix(l.root, disk.Mountpoint))
	for _, m := range l.mounts {
		if rel, err := filepath.Rel(onDisk, m.Root); err == nil && filepath.IsLocal(rel) && m.Major == disk.Major && m.Minor == disk.Minor {
			l.sources = append(l.sources, filepath.Join(l.root, rel))
		}
	}
	return l, nil
}

// isOrdinary reports whether the directory can be renamed as a whole.
func (l *layout) isOrdinary() bool {
	_, fixed := l.mounted(".")
	return !l.inside && !fixed
}

// mounted reports whether a path of the data is a mount point. A fixed path must stay in place, because it
// contains a mount point, or is or contains the source of a bind mount.
func (l *layout) mounted(rel string) (at, fixed bool) {
	path := filepath.Join(l.root, rel)
	for _, m := range l.mounts {
		at, fixed = at || m.Mountpoint == path, fixed || strings.HasPrefix(m.Mountpoint, path+"/")
	}
	return at, fixed || slices.ContainsFunc(l.sources, func(p string) bool { return strings.HasPrefix(p+"/", path+"/") })
}

// walk calls f with the entries of top/rel that belong in a backup. top is the data or a backup. For each
// subdirectory that is fixed in the data, it calls f again instead of listing that directory.
func (l *layout) walk(top, rel string, f func(rel string, paths []string) error) error {
	entries, err := os.ReadDir(filepath.Join(top, rel))
	if err != nil {
		return err
	}
	var paths, split []string
	for _, e := range entries {
		p := filepath.Join(rel, e.Name())
		switch at, fixed := l.mounted(p); {
		case at || p == "lost+found" || strings.HasPrefix(p, fsutil.BackupPrefix+"."):
		case fixed && e.IsDir():
			split = append(split, p)
		default:
			paths = append(paths, filepath.Join(top, p))
		}
	}
	err = f(rel, paths)
	for _, p := range split {
		if err == nil {
			err = l.walk(top, p, f)
		}
	}
	return err
}

// transfer calls f to move or copy the entries of one directory into another, which it creates.
func (l *layout) transfer(from, to string, f func(paths []string, into string) error) error {
	return l.walk(from, ".", func(rel string, paths []string) error {
		into := filepath.Join(to, rel)
		if !isDir(into) { // Mkdir refuses a symlink that the program has left
			if err := os.Mkdir(into, 0o700); err != nil {
				return err
			}
			if private := l.inside && rel == "."; !private {
				if err := copyAccess(filepath.Join(from, rel), into); err != nil {
					return err
				}
			}
		}
		return f(paths, into)
	})
}

// copyAccess copies the mode of a directory, and as root also its owner.
func copyAccess(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && os.Getuid() == 0 {
		err = os.Chown(to, int(st.Uid), int(st.Gid))
	}
	if err = errors.Join(err, os.Chmod(to, info.Mode()|0o700)); errors.Is(err, os.ErrPermission) {
		return nil // FAT has neither owners nor modes
	}
	return err
}

// remove removes a backup, unless a bind mount still shows a file that a restore has moved there.
func (l *layout) remove(dir string) error {
	if !isDir(dir) {
		return os.RemoveAll(dir)
	}
	i := slices.IndexFunc(l.mounts, func(m *mountinfo.Info) bool {
		_, rel, found := strings.Cut(m.Root+"/", "/"+filepath.Base(dir)+"/")
		return found && sameFile(filepath.Join(dir, rel), m.Mountpoint)
	})
	if i >= 0 {
		return fmt.Errorf("the mount point %s shows files of the data backup %s: save them, and unmount it", l.mounts[i].Mountpoint, dir)
	}
	if err := store.Remove(dir); err != nil || !isDir(dir) {
		return err
	}
	return fmt.Errorf("the data backup %s contains a mount point: unmount it", dir)
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// syncDisk flushes the file system that contains path. It has an effect only on Linux.
func syncDisk(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := durable.SyncFS(int(f.Fd())); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("sync the disk of %s: %w", path, err)
	}
	return nil
}
