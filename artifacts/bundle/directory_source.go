package bundle

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A directorySource is the source of a tree that is a directory, or one file.
type directorySource struct {
	path string // as the caller named it
	root *os.Root
	only string     // name of the file under root, if the tree is one file
	seen []seenFile // sorted by path

	places []place           // where the listing is: the tree, and directories outside that links led to
	away   map[string]string // files that links led to, by the path of their entry

	top  *os.File // root, to open from
	dir  int      // the directory of the file that was looked at last; -1 before the first
	last string   // the path of dir below root
}

// A seenFile is a file as it was listed.
type seenFile struct {
	path string // of its entry
	fileState
}

// A fileState is what changes with a file's contents, or when another takes its place.
type fileState struct {
	dev, ino uint64
	bytes    int64
	modified int64 // in nanoseconds since 1970
}

// listedState needs a system with openat, as all else here.
func listedState(info fs.FileInfo) fileState {
	st := info.Sys().(*syscall.Stat_t)
	return fileState{uint64(st.Dev), st.Ino, info.Size(), info.ModTime().UnixNano()} //nolint:unconvert // its type differs by system
}

func stateOf(st *unix.Stat_t) fileState {
	return fileState{uint64(st.Dev), st.Ino, st.Size, st.Mtim.Nano()} //nolint:unconvert // its type differs by system
}

// openFolder lists the directory or file real, which is what t.path leads to.
func (t *tree) openFolder(real string, info fs.FileInfo) error {
	f := &directorySource{path: t.path, dir: -1}
	dir := real
	if !info.IsDir() {
		dir, f.only = filepath.Dir(real), filepath.Base(real)
	}
	var err error
	if f.root, err = os.OpenRoot(dir); err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	t.from = f
	if f.top, err = f.root.Open("."); err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	if f.only != "" {
		return f.add(t, filepath.Base(t.path), info)
	}
	if dir, err = trueDir(dir); err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	f.places, f.away = []place{{dir, "."}}, map[string]string{}
	t.system = isSystemRoot(func(name string) bool { _, err := f.root.Lstat(name); return err == nil })
	if err := f.list(t, f.root, "."); err != nil {
		return err
	}
	sort.Slice(f.seen, func(i, j int) bool { return f.seen[i].path < f.seen[j].path }) // see package ordered
	return nil
}

// list lists what is in the directory r, which lies at p, and below. Each is opened from the
// one above: from the root it would take a call for every directory on the way.
func (f *directorySource) list(t *tree, r *os.Root, p string) error {
	entries, err := fs.ReadDir(r.FS(), ".")
	if errors.Is(err, fs.ErrPermission) {
		t.faults.add(unreadable, p, "")
		return nil
	}
	if err != nil {
		return f.unlisted(p, err)
	}
	for _, d := range entries {
		p := path.Join(p, d.Name())
		info, err := d.Info()
		if err != nil {
			return f.unlisted(p, err)
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			raw, err := r.Readlink(d.Name())
			if err == nil {
				err = f.link(t, p, raw)
			}
			if err != nil {
				return f.unlisted(p, err)
			}
			continue
		}
		if err := f.add(t, p, info); err != nil {
			return err
		}
		if !info.IsDir() || len(p) > manifest.MaxPathBytes { // add has reported a long path
			continue
		}
		below, err := r.OpenRoot(d.Name())
		if errors.Is(err, fs.ErrPermission) {
			t.faults.add(unreadable, p, "")
			continue
		}
		if err != nil {
			return f.unlisted(p, err)
		}
		if err := errors.Join(f.list(t, below, p), below.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (f *directorySource) unlisted(p string, err error) error {
	return fmt.Errorf("read image: %s: %w", filepath.Join(f.path, p), err)
}

// add lists one name that is no link.
func (f *directorySource) add(t *tree, p string, info fs.FileInfo) error {
	if info.Mode().IsRegular() {
		if n := len(f.places); n > 1 && f.away[p] == "" {
			f.away[p] = f.places[n-1].file(p)
		}
		f.seen = append(f.seen, seenFile{p, listedState(info)})
		t.modes.own(p, int(info.Sys().(*syscall.Stat_t).Uid))
		if info.Mode()&0o444 != 0o444 && f.unreadable(p) {
			t.faults.add(unreadable, p, "")
			return nil
		}
	}
	return t.add(p, info.Mode(), info.Size(), "")
}

// unreadable reports whether a file may not be opened by who builds.
func (f *directorySource) unreadable(p string) bool {
	at := filepath.Join(f.path, filepath.FromSlash(p))
	if f.only != "" {
		at = f.path
	}
	if away := f.away[p]; away != "" {
		at = away
	}
	return errors.Is(unix.Access(at, unix.R_OK), fs.ErrPermission)
}

func (f *directorySource) close() error {
	f.leave()
	err := f.root.Close()
	if f.top != nil {
		err = errors.Join(err, f.top.Close())
	}
	return err
}

// leave closes the directory of the file that was looked at last.
func (f *directorySource) leave() {
	if f.dir >= 0 {
		unix.Close(f.dir) // open for reading only
	}
	f.dir = -1
}

// name is what the entry with this path is called under root, or, of a file that a link out of
// it led to, its whole path.
func (f *directorySource) name(path string) string {
	if f.only != "" {
		return f.only
	}
	if away := f.away[path]; away != "" {
		return away
	}
	return filepath.FromSlash(path)
}

// folder returns the directory that holds the entry with this path, and the name there. It
// stays open until a file of another is wanted: files come directory by directory. Links
// that were put on the way since are followed: what is there is compared with what was listed.
func (f *directorySource) folder(entry string) (dir int, base string, err error) {
	above, base := filepath.Split(f.name(entry))
	if f.dir < 0 || above != f.last {
		f.leave()
		f.last = above
		if f.dir, err = openat(int(f.top.Fd()), filepath.Clean(above), unix.O_DIRECTORY); err != nil { // a whole path starts anywhere
			return -1, "", err
		}
	}
	return f.dir, base, nil
}

func openat(dir int, name string, flags int) (fd int, err error) {
	err = ignoreEINTR(func() (e error) {
		fd, e = unix.Openat(dir, name, unix.O_RDONLY|unix.O_CLOEXEC|openFlags|flags, 0)
		return e
	})
	if err != nil {
		return -1, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return fd, nil
}

func (f *directorySource) open(e *manifest.Entry) (treeFile, error) {
	dir, base, err := f.folder(e.Path)
	file := &plainFile{fd: -1, name: e.Path}
	if err == nil {
		file.fd, err = openat(dir, base, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("read image %s: %w", f.path, err)
	}
	var st unix.Stat_t
	if err = unix.Fstat(file.fd, &st); err == nil && !f.isSeen(e.Path, &st) {
		err = changedError(f.path, e.Path)
	}
	if err != nil {
		file.Close() // open for reading only
		return nil, fmt.Errorf("read image: %w", err)
	}
	return file, nil
}

// isSeen reports whether a file is the one that was listed at this path, unchanged.
func (f *directorySource) isSeen(entry string, st *unix.Stat_t) bool {
	i, ok := slices.BinarySearchFunc(f.seen, entry, func(s seenFile, p string) int { return strings.Compare(s.path, p) })
	return ok && f.seen[i].fileState == stateOf(st)
}

// same compares lengths, times and identities of all files. It cannot see a change
// within the clock tick of the file system in which the file was listed.
func (f *directorySource) same() error {
	for _, was := range f.seen {
		dir, base, err := f.folder(was.path)
		var now unix.Stat_t
		if err == nil {
			err = ignoreEINTR(func() error { return unix.Fstatat(dir, base, &now, unix.AT_SYMLINK_NOFOLLOW) })
		}
		if err != nil {
			return fmt.Errorf("%w (%v)", changedError(f.path, was.path), err)
		}
		if stateOf(&now) != was.fileState {
			return changedError(f.path, was.path)
		}
	}
	return nil
}

// A plainFile is a file of a tree, open for reading. An os.File would ask the kernel for
// readiness, which plain files do not have: three calls more for each of many small files.
type plainFile struct {
	fd   int
	name string
}

// Read implements io.Reader.
func (f *plainFile) Read(p []byte) (n int, err error) {
	err = ignoreEINTR(func() (e error) { n, e = unix.Read(f.fd, p); return e })
	switch {
	case err != nil:
		return 0, &os.PathError{Op: "read", Path: f.name, Err: err}
	case n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return n, nil
}

// ReadAt implements io.ReaderAt.
func (f *plainFile) ReadAt(p []byte, at int64) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		err = ignoreEINTR(func() (e error) { more, e = unix.Pread(f.fd, p[n:], at+int64(n)); return e })
		if n += max(more, 0); more == 0 && err == nil {
			return n, io.EOF
		}
	}
	if err != nil {
		return n, &os.PathError{Op: "read", Path: f.name, Err: err}
	}
	return n, nil
}

// Close implements io.Closer.
func (f *plainFile) Close() error { return unix.Close(f.fd) }

// ignoreEINTR repeats f while a signal interrupts it.
func ignoreEINTR(f func() error) error {
	for {
		if err := f(); err != unix.EINTR {
			return err
		}
	}
}
