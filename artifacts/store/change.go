package store

import (
	"errors"
	"fmt"
	"os"
	"path"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// This file holds the operations that create, remove, change and sync the entries of a tree.

// create creates the regular file p with mode 0600, filled with size zero bytes.
func (t *tree) create(p string, size int64) error {
	return t.change("create", p, func(dir int, base string) error {
		flags := unix.O_WRONLY | unix.O_CREAT | unix.O_EXCL | unix.O_NOFOLLOW | unix.O_CLOEXEC
		fd, err := openat(dir, base, flags, 0o600)
		if err != nil {
			return err
		}
		return errors.Join(retryEINTR(func() error { return unix.Ftruncate(fd, size) }), unix.Close(fd))
	})
}

// resize changes the size of the regular file p. Added bytes are zero.
func (t *tree) resize(p string, size int64) error {
	return t.withFile("resize", p, unix.O_WRONLY, func(fd int) error { return unix.Ftruncate(fd, size) })
}

// withFile calls the fault hook, opens the regular file p, and performs the system call f on it.
func (t *tree) withFile(op, p string, flags int, f func(fd int) error) error {
	if err := t.faultHook.step(op, p); err != nil {
		return t.pathError(op, p, err)
	}
	fd, _, err := t.open(p, flags)
	if err != nil {
		return err
	}
	return t.pathError(op, p, errors.Join(retryEINTR(func() error { return f(fd) }), unix.Close(fd)))
}

func (t *tree) mkdir(p string) error {
	return t.change("mkdir", p, func(dir int, base string) error { return unix.Mkdirat(dir, base, 0o700) })
}

func (t *tree) symlink(p, target string) error {
	return t.change("symlink", p, func(dir int, base string) error { return unix.Symlinkat(target, dir, base) })
}

// chmod sets the mode of the file or directory p.
func (t *tree) chmod(p string, mode uint32) error {
	return t.change("chmod", p, func(dir int, base string) error { return chmodAt(dir, base, mode) })
}

// chmodAt sets the mode of the entry base in the directory dir. It opens the entry and changes the
// mode through the file descriptor, so that it never follows a symbolic link. If the entry's
// permissions do not allow opening it, chmodAt checks that it is a regular file or a directory, and
// then changes the mode by name.
func chmodAt(dir int, base string, mode uint32) error {
	fd, err := openat(dir, base, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == nil {
		return errors.Join(unix.Fchmod(fd, mode), unix.Close(fd))
	}
	if err != unix.EACCES {
		return err
	}
	if s, err := statAt(dir, base); err != nil {
		return err
	} else if s.kind != manifest.File && s.kind != manifest.Dir {
		return errKind
	}
	return unix.Fchmodat(dir, base, mode, 0)
}

// remove removes p recursively, whatever its type. It leaves mount points and their parents.
func (t *tree) remove(p string) error {
	if t.mountOver(p) != "" {
		return nil
	}
	if t.hasMountBelow(p) {
		return t.empty(p)
	}
	r := remover{workers: make(chan struct{}, maxRemovers-1)}
	return t.change("remove", p, r.remove)
}

// wipe removes the contents of the tree's root directory.
func (t *tree) wipe() error {
	if err := t.scanMounts(); err != nil {
		return err
	}
	return t.empty(".")
}

// empty removes the contents of the directory dir.
func (t *tree) empty(dir string) error {
	if err := t.chmod(dir, 0o755); err != nil {
		return err
	}
	names, err := t.names(dir)
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := t.remove(path.Join(dir, n)); err != nil {
			return err
		}
	}
	return nil
}

const (
	// maxRemovers limits the goroutines that remove a tree. Parallelism helps because some disks
	// receive a separate discard command for each file, and removal waits for it.
	maxRemovers = 8
	// namesPerWorker is how many directory entries are worth a goroutine of their own.
	namesPerWorker = 32
)

// A remover removes trees without entering mount points.
type remover struct {
	workers chan struct{} // semaphore for the goroutines other than the caller's
}

// remove removes base in dir recursively. It returns an error for a mount point that scanMounts
// has missed, and leaves it untouched.
func (r *remover) remove(dir int, base string) error {
	s, err := statAt(dir, base)
	if err != nil {
		return err
	}
	if s.kind != manifest.Dir {
		return unix.Unlinkat(dir, base, 0)
	}
	// rmdir refuses a mount point before it looks at the contents. Device numbers prove nothing: a bind
	// mount has its parent's number, and a btrfs subvolume or a layer of overlayfs has another one.
	switch err := unix.Unlinkat(dir, base, unix.AT_REMOVEDIR); err {
	case unix.ENOTEMPTY, unix.EEXIST:
	case unix.EBUSY:
		return fmt.Errorf("%s is a mount point: unmount it", base)
	default:
		return err
	}
	if err := chmodAt(dir, base, 0o700); err != nil {
		return err
	}
	fd, err := openDir(dir, base)
	if err != nil {
		return err
	}
	names, err := namesAt(fd, ".")
	if err == nil {
		err = r.removeAll(fd, names)
	}
	if err = errors.Join(err, unix.Close(fd)); err != nil {
		return err
	}
	return unix.Unlinkat(dir, base, unix.AT_REMOVEDIR)
}

// removeAll removes the named entries of dir, in parallel if there are many.
func (r *remover) removeAll(dir int, names []string) error {
	some := func(names []string) error {
		for _, name := range names {
			if err := r.remove(dir, name); err != nil {
				return err
			}
		}
		return nil
	}
	var g errgroup.Group
	for len(names) > namesPerWorker {
		part := names[:namesPerWorker]
		names = names[namesPerWorker:]
		select {
		case r.workers <- struct{}{}:
			g.Go(func() error {
				defer func() { <-r.workers }()
				return some(part)
			})
		default:
			if err := some(part); err != nil {
				return errors.Join(err, g.Wait())
			}
		}
	}
	return errors.Join(some(names), g.Wait())
}

// syncFile makes the contents of the regular file p durable.
func (t *tree) syncFile(p string) error { return t.withFile("fsync", p, unix.O_RDONLY, unix.Fsync) }

// syncDir makes the entries of the directory p durable.
func (t *tree) syncDir(p string) error {
	return t.change("fsyncdir", p, func(dir int, base string) error {
		fd, err := openDir(dir, base)
		if err != nil {
			return err
		}
		return errors.Join(retryEINTR(func() error { return unix.Fsync(fd) }), unix.Close(fd))
	})
}

// syncAll syncs the whole file system. It returns errors.ErrUnsupported on platforms that cannot do
// that.
func (t *tree) syncAll() error {
	if err := t.faultHook.step("syncfs", "."); err != nil {
		return &os.PathError{Op: "syncfs", Path: t.dir, Err: err}
	}
	return durable.SyncFS(t.fd) // Seal's read-back detects any write error that this misses
}
