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
)

// A place is the common prefix of the paths of copies.
type place string

func (p place) path(name string) string { return string(p) + "." + name }

func beside(dir string) place { return place(filepath.Clean(dir)) }
func inside(dir string) place { return place(filepath.Join(dir, fsutil.BackupPrefix)) }

// isDir reports whether path is a directory, and not a symlink to one.
func isDir(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

// exists reports whether path exists. It does not follow a symlink.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// A layout describes how a data directory is mounted.
type layout struct {
	identity
	data    string // the configured path, in which only the last element may be a symlink
	root    string // the directory, without symlinks
	mounts  []*mountinfo.Info
	sources []string // the paths at or below root that bind mounts show elsewhere
}

func examine(data string) (*layout, error) {
	data, err := filepath.Abs(data)
	if err != nil {
		return nil, err
	}
	l := &layout{data: filepath.Join(resolve(filepath.Dir(data)), filepath.Base(data))}
	l.root = resolve(l.data)
	if l.mounts, err = mountinfo.GetMounts(nil); err != nil {
		return nil, fmt.Errorf("list the mount points: %w", err)
	}
	at, _ := l.mounted(".")
	l.identity = identity{Label: readLabel(l.root), Plain: !at && (isDir(l.data) || !exists(l.data))}
	disk := localfs.MountOf(l.mounts, l.root)
	onDisk := filepath.Join(disk.Root, strings.TrimPrefix(l.root, disk.Mountpoint))
	for _, m := range l.mounts {
		if rel, err := filepath.Rel(onDisk, m.Root); err == nil && filepath.IsLocal(rel) && m.Major == disk.Major && m.Minor == disk.Minor {
			l.sources = append(l.sources, filepath.Join(l.root, rel))
		}
	}
	return l, nil
}

// resolve returns path without symlinks, or unchanged if it leads nowhere.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// places returns the places at which a copy can be.
func (l *layout) places() []place {
	if l.root == l.data {
		return []place{beside(l.root), inside(l.root)}
	}
	return []place{beside(l.root), inside(l.root), beside(l.data)}
}

// find returns the places that have a copy with the given name.
func (l *layout) find(name string) []place {
	return slices.DeleteFunc(l.places(), func(p place) bool { return !isDir(p.path(name)) })
}

// canRename reports whether renames can exchange the data with a copy at p.
func (l *layout) canRename(p place) bool {
	if l.isOrdinary() {
		return p == beside(l.root)
	}
	at, _ := l.mounted(".")
	return p == inside(l.root) || p == beside(l.root) && !at && sameDevice(l.root, filepath.Dir(l.root))
}

// owns reports whether a copy at p, which was made from the directory source, belongs to this directory.
func (l *layout) owns(p place, source identity) bool { return p == inside(l.root) || l.is(source) }

// placeForBackup returns the place beside the directory if possible, and otherwise the place inside it.
func (l *layout) placeForBackup() (place, error) {
	outside := beside(l.root)
	if l.isOrdinary() {
		return outside, nil
	}
	if !l.isRecognizable() || !l.canRename(outside) {
		return inside(l.root), nil
	}
	// Permissions, quotas and encryption can also prevent a rename.
	from, to := outside.path(probeName), inside(l.root).path(probeName)
	if err := errors.Join(l.remove(from), l.remove(to)); err != nil {
		return "", err
	}
	if os.Mkdir(from, 0o700) != nil || os.Rename(from, to) != nil {
		return inside(l.root), l.remove(from)
	}
	return outside, l.remove(to)
}

// isOrdinary reports whether the directory can be renamed as a whole.
func (l *layout) isOrdinary() bool {
	_, fixed := l.mounted(".")
	return l.Plain && !fixed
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
			if private := !l.isOrdinary() && rel == "."; !private {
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
	if !exists(dir) { // on a read-only disk, removing a missing file is an error
		return nil
	}
	if !isDir(dir) {
		return os.Remove(dir)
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

// sameDevice is false for a btrfs subvolume and its parent, between which files cannot be renamed.
func sameDevice(a, b string) bool {
	var x, y syscall.Stat_t
	return syscall.Stat(a, &x) == nil && syscall.Stat(b, &y) == nil && x.Dev == y.Dev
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
