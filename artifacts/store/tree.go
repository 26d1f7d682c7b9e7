package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

var (
	// errKind means that a path has an unexpected file type, or that a file to be written has
	// several hard links.
	errKind = errors.New("file type differs from the manifest")
	// errShort means that a file is shorter than expected.
	errShort = errors.New("file ends too early")
)

// A faultHook lets tests inject a failure into any operation that changes the disk. It is called
// before the operation op on path. bytes is the size of a write. If the hook returns an error, the
// operation is skipped, except that a write still writes its first n bytes. A nil faultHook injects
// nothing.
type faultHook func(op, path string, bytes int) (n int, err error)

func (s faultHook) step(op, path string) error {
	if s == nil {
		return nil
	}
	_, err := s(op, path, 0)
	return err
}

// A tree is an open directory. Its methods take relative, slash-separated paths. They open each
// path component separately and never follow a symbolic link, so they cannot reach a file outside
// the tree.
type tree struct {
	dir       string // for error messages
	fd        int
	faultHook faultHook
	dirs      *dirCache                    // set by withDirCache; nil otherwise
	mounts    *atomic.Pointer[mountPoints] // as of the last scanMounts
}

// openTree opens dir. If write is set, dir is created if necessary and must not be a symbolic link.
func openTree(dir string, write bool, s faultHook) (*tree, error) {
	flags := unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC
	if write {
		flags |= unix.O_NOFOLLOW
		if err := durable.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
	}
	fd, err := openat(unix.AT_FDCWD, dir, flags, 0)
	if err == nil {
		t := &tree{dir: dir, fd: fd, faultHook: s, mounts: new(atomic.Pointer[mountPoints])}
		t.mounts.Store(new(mountPoints))
		return t, nil
	}
	if fi, e := os.Lstat(dir); write && e == nil && fi.Mode()&os.ModeSymlink != 0 {
		return nil, fmt.Errorf("%s is a symbolic link, whose target Starling will not modify: specify the directory itself", dir)
	}
	return nil, &os.PathError{Op: "open", Path: dir, Err: err}
}

func (t *tree) close() error { return unix.Close(t.fd) }

// retryEINTR repeats f while a signal interrupts it.
func retryEINTR(f func() error) error {
	for {
		if err := f(); err != unix.EINTR {
			return err
		}
	}
}

func openat(dir int, name string, flags int, mode uint32) (fd int, err error) {
	err = retryEINTR(func() (e error) { fd, e = unix.Openat(dir, name, flags, mode); return e })
	return fd, err
}

func openDir(dir int, name string) (fd int, err error) {
	return openat(dir, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
}

// at calls f with the parent directory of p and the last element of p. The parent of "." is the root.
func (t *tree) at(op, p string, f func(dir int, base string) error) error {
	dirs := t.dirs
	if dirs == nil {
		dirs = &dirCache{}
		defer dirs.keepAncestors("")
	}
	parent, base := path.Split(p)
	dir, err := dirs.open(t.fd, strings.TrimSuffix(parent, "/"))
	if err == nil {
		err = f(dir, base)
	}
	return t.pathError(op, p, err)
}

// pathError adds an operation and its path to err. It returns nil if err is nil.
func (t *tree) pathError(op, p string, err error) error {
	if err == nil {
		return nil
	}
	return &os.PathError{Op: op, Path: path.Join(t.dir, p), Err: err}
}

// change is like at, for operations that change the disk. It calls the fault hook first.
func (t *tree) change(op, p string, f func(dir int, base string) error) error {
	if err := t.faultHook.step(op, p); err != nil {
		return t.pathError(op, p, err)
	}
	if err := t.checkOwn(p); err != nil {
		return err
	}
	err := t.at(op, p, f)
	if errors.Is(err, unix.EACCES) && op != "chmod" && t.chmod(path.Dir(p), ownerDir) == nil { // an earlier Seal has made it read-only
		err = t.at(op, p, f)
	}
	return err
}

// A status holds the result of stat for a path.
type status struct {
	kind  manifest.Kind // zero for a file type that a manifest cannot list
	mode  uint32        // permission bits, set-id and sticky bits
	size  int64
	links uint64
	owner uint32
	stamp fileindex.Stamp

	modified, changed time.Time // mtime and ctime
}

func statusOf(st *unix.Stat_t) status {
	s := status{mode: uint32(st.Mode) & 0o7777, size: st.Size, links: uint64(st.Nlink), modified: filetime.Unix(st.Mtim.Unix())}
	s.owner, s.stamp, s.changed = st.Uid, fileindex.StampOf(st), filetime.Unix(st.Ctim.Unix())
	switch uint32(st.Mode) & unix.S_IFMT {
	case unix.S_IFREG:
		s.kind = manifest.File
	case unix.S_IFDIR:
		s.kind = manifest.Dir
	case unix.S_IFLNK:
		s.kind = manifest.Link
	}
	return s
}

func (t *tree) stat(p string) (s status, err error) {
	err = t.at("stat", p, func(dir int, base string) error {
		s, err = statAt(dir, base)
		return err
	})
	return s, err
}

func statAt(dir int, base string) (status, error) {
	var st unix.Stat_t
	if err := unix.Fstatat(dir, base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return status{}, err
	}
	return statusOf(&st), nil
}

// open opens the regular file p. O_NONBLOCK prevents blocking if p has been replaced by a FIFO. A
// file opened for writing must have a single hard link, because another link could be outside the
// tree.
func (t *tree) open(p string, flags int) (fd int, s status, err error) {
	if err := t.checkOwn(p); err != nil && flags&unix.O_ACCMODE != unix.O_RDONLY {
		return -1, s, err
	}
	fd = -1
	err = t.at("open", p, func(dir int, base string) (err error) {
		fd, err = openat(dir, base, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		var st unix.Stat_t
		if err = unix.Fstat(fd, &st); err == nil {
			s = statusOf(&st)
			if s.kind != manifest.File || (flags&unix.O_ACCMODE != unix.O_RDONLY && s.links != 1) {
				err = errKind
			}
		}
		if err != nil {
			unix.Close(fd) // nothing was written
			fd = -1
		}
		return err
	})
	return fd, s, err
}

// readAt fills b from offset off of the regular file p.
func (t *tree) readAt(p string, b []byte, off int64) error {
	fd, err := t.openToRead(p)
	if err != nil {
		return err
	}
	defer unix.Close(fd) // read-only, so a close error loses nothing
	return t.readFrom(fd, p, b, off)
}

// openToRead opens p without checking its file type. The caller verifies the content anyway.
func (t *tree) openToRead(p string) (fd int, err error) {
	err = t.at("open", p, func(dir int, base string) (err error) {
		fd, err = openat(dir, base, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		return err
	})
	return fd, err
}

// readFrom fills b from offset off of fd. p is the file's path, for error messages.
func (t *tree) readFrom(fd int, p string, b []byte, off int64) error {
	for len(b) > 0 {
		var n int
		err := retryEINTR(func() (e error) { n, e = unix.Pread(fd, b, off); return e })
		if err == nil && n == 0 {
			err = errShort
		}
		if err != nil {
			return t.pathError("read", p, err)
		}
		b, off = b[n:], off+int64(n)
	}
	return nil
}

// minPreallocateBytes is the write size from which allocating all blocks in advance is cheaper than
// letting the write allocate them one by one.
const minPreallocateBytes = 128 << 10

// writeAt writes b at offset off of the regular file p, which must have the given size.
func (t *tree) writeAt(p string, size int64, b []byte, off int64) error {
	fd, s, err := t.open(p, unix.O_WRONLY)
	if err != nil {
		return err
	}
	if s.size != size {
		err = errShort
	}
	return t.writeTo(fd, p, b, off, err)
}

// put writes b as the whole content of the regular file p, and creates the file with mode if
// necessary. An existing file is overwritten in place, because another goroutine may be writing the
// same content to it.
func (t *tree) put(p string, mode uint32, b []byte) error {
	fd := -1
	err := t.change("create", p, func(dir int, base string) (err error) {
		fd, err = openat(dir, base, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, mode)
		return err
	})
	if !errors.Is(err, unix.EEXIST) {
		if err != nil {
			return err
		}
		return t.writeTo(fd, p, b, 0, nil)
	}
	fd, s, err := t.open(p, unix.O_WRONLY)
	if errors.Is(err, unix.EACCES) { // it already has its final, read-only mode
		if err = t.chmod(p, ownerFile); err == nil {
			fd, s, err = t.open(p, unix.O_WRONLY)
		}
	}
	if err != nil {
		return err
	}
	if s.size > int64(len(b)) {
		err = retryEINTR(func() error { return unix.Ftruncate(fd, int64(len(b))) })
	}
	return t.writeTo(fd, p, b, 0, err)
}

// writeTo writes b at offset off of fd, and then closes fd. p is the file's path. If the argument
// err is not nil, writeTo skips the write and returns an error that wraps err.
func (t *tree) writeTo(fd int, p string, b []byte, off int64, err error) error {
	var cut error
	if t.faultHook != nil && err == nil {
		var n int
		if n, cut = t.faultHook("write", p, len(b)); cut != nil {
			b = b[:n]
		}
	}
	if len(b) >= minPreallocateBytes && err == nil {
		preallocate(fd, off, int64(len(b)))
	}
	for len(b) > 0 && err == nil {
		var n int
		err = retryEINTR(func() (e error) { n, e = unix.Pwrite(fd, b, off); return e })
		if err == nil && n == 0 {
			err = io.ErrShortWrite
		}
		b, off = b[max(n, 0):], off+int64(max(n, 0))
	}
	return t.pathError("write", p, errors.Join(err, cut, unix.Close(fd)))
}

// readlink returns the target of the symbolic link p.
func (t *tree) readlink(p string) (target string, err error) {
	err = t.at("readlink", p, func(dir int, base string) error {
		b := make([]byte, manifest.MaxPathBytes+1)
		n, err := unix.Readlinkat(dir, base, b)
		if err == nil {
			target = string(b[:n])
		}
		return err
	})
	return target, err
}

// names lists the directory p.
func (t *tree) names(p string) (names []string, err error) {
	err = t.at("list", p, func(dir int, base string) error {
		names, err = namesAt(dir, base)
		return err
	})
	return names, err
}

func namesAt(dir int, base string) ([]string, error) {
	fd, err := openDir(dir, base)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), base)
	names, err := f.Readdirnames(-1)
	return names, errors.Join(err, f.Close())
}
