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

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A directorySource reads the files of a tree from a directory, or from a single file.
type directorySource struct {
	path string // as given by the caller
	root *os.Root
	only string     // the file's name under root, if the tree is a single file
	seen []seenFile // sorted by path

	dirStack []listedDir       // stack of directories being listed: the tree, then followed links
	external map[string]string // absolute paths of files outside the tree, by entry path

	top  *os.File // root as a descriptor for openat
	dir  int      // descriptor of the last file's directory, or -1
	last string   // path of dir, relative to root
}

// A seenFile records the state of a file when it was listed.
type seenFile struct {
	path string // entry path
	fileState
}

// A fileState holds the attributes that change when a file is modified or replaced.
type fileState struct {
	dev, ino uint64
	bytes    int64
	modified int64 // Unix time in nanoseconds
}

// listedState extracts the device, inode, size and modification time of a file from info. Like the
// rest of this source file, it requires a Unix system.
func listedState(info fs.FileInfo) fileState {
	st := info.Sys().(*syscall.Stat_t)
	return fileState{uint64(st.Dev), st.Ino, info.Size(), info.ModTime().UnixNano()} //nolint:unconvert // its type differs by system
}

func stateOf(st *unix.Stat_t) fileState {
	return fileState{uint64(st.Dev), st.Ino, st.Size, st.Mtim.Nano()} //nolint:unconvert // its type differs by system
}

// openDirectory lists a directory or a single file. The parameter real is t.path with links
// resolved.
func (t *tree) openDirectory(real string, info fs.FileInfo) error {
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
	if dir, err = realPath(dir); err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	f.dirStack, f.external = []listedDir{{dir, "."}}, map[string]string{}
	t.system = isSystemRoot(func(name string) bool { _, err := f.root.Lstat(name); return err == nil })
	if err := f.list(t, f.root, "."); err != nil {
		return err
	}
	sort.Slice(f.seen, func(i, j int) bool { return f.seen[i].path < f.seen[j].path }) // see package ordered
	return nil
}

// list recursively lists the directory r, whose path in the image is p. It opens each subdirectory
// relative to its parent, because opening it from the root costs one system call per path
// component.
func (f *directorySource) list(t *tree, r *os.Root, p string) error {
	entries, err := fs.ReadDir(r.FS(), ".")
	if errors.Is(err, fs.ErrPermission) {
		t.faults.add(unreadable, p, "")
		return nil
	}
	if err != nil {
		return f.listError(p, err)
	}
	if t.ignore != nil && slices.ContainsFunc(entries, func(d fs.DirEntry) bool { return d.Name() == IgnoreFile }) {
		if err := t.ignore.Load(t.displayPath(p), p); err != nil {
			return fmt.Errorf("read image: %w", err)
		}
	}
	for _, d := range entries {
		p := path.Join(p, d.Name())
		if t.omits(p, d.IsDir()) {
			continue
		}
		info, err := d.Info()
		if err != nil {
			return f.listError(p, err)
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			raw, err := r.Readlink(d.Name())
			if err == nil {
				err = f.link(t, p, raw)
			}
			if err != nil {
				return f.listError(p, err)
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
			return f.listError(p, err)
		}
		if err := errors.Join(f.list(t, below, p), below.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (f *directorySource) listError(p string, err error) error {
	return fmt.Errorf("read image: %s: %w", filepath.Join(f.path, p), err)
}

// add lists one entry that is not a link.
func (f *directorySource) add(t *tree, p string, info fs.FileInfo) error {
	if info.Mode().IsRegular() {
		if n := len(f.dirStack); n > 1 && f.external[p] == "" {
			f.external[p] = f.dirStack[n-1].file(p)
		}
		f.seen = append(f.seen, seenFile{p, listedState(info)})
		if f.external[p] == "" { // the target of a link, such as a venv's python3, often belongs to root
			t.modes.own(p, int(info.Sys().(*syscall.Stat_t).Uid))
		}
		if info.Mode()&0o444 != 0o444 && f.unreadable(p) {
			t.faults.add(unreadable, p, "")
			return nil
		}
	}
	return t.add(p, info.Mode(), info.Size(), "")
}

// unreadable reports whether the current user lacks permission to read a file.
func (f *directorySource) unreadable(p string) bool {
	at := filepath.Join(f.path, filepath.FromSlash(p))
	if f.only != "" {
		at = f.path
	}
	if away := f.external[p]; away != "" {
		at = away
	}
	return errors.Is(unix.Access(at, unix.R_OK), fs.ErrPermission)
}

func (f *directorySource) close() error {
	f.closeDir()
	err := f.root.Close()
	if f.top != nil {
		err = errors.Join(err, f.top.Close())
	}
	return err
}

// closeDir closes the cached directory descriptor.
func (f *directorySource) closeDir() {
	if f.dir >= 0 {
		unix.Close(f.dir) // open for reading only
	}
	f.dir = -1
}

// name returns the file name of an entry, relative to root. For a file reached through a link that
// leaves the tree, it returns the absolute path.
func (f *directorySource) name(path string) string {
	if f.only != "" {
		return f.only
	}
	if away := f.external[path]; away != "" {
		return away
	}
	return filepath.FromSlash(path)
}

// parentDir returns a descriptor of the directory that contains the entry, and the entry's base
// name. The descriptor is cached, because files are read directory by directory. If a directory in
// the path has been replaced by a link since the tree was listed, parentDir follows that link. This
// is safe because callers compare the file with the state that was recorded in the listing.
func (f *directorySource) parentDir(entry string) (dir int, base string, err error) {
	above, base := filepath.Split(f.name(entry))
	if f.dir < 0 || above != f.last {
		f.closeDir()
		f.last = above
		if f.dir, err = openat(int(f.top.Fd()), filepath.Clean(above), unix.O_DIRECTORY); err != nil { // openat ignores the descriptor for an absolute path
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
	dir, base, err := f.parentDir(e.Path)
	file := &plainFile{fd: -1, name: e.Path}
	if err == nil {
		file.fd, err = openat(dir, base, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("read image %s: %w", f.path, err)
	}
	var st unix.Stat_t
	if err = unix.Fstat(file.fd, &st); err == nil && !f.isUnchanged(e.Path, &st) {
		err = changedError(f.path, e.Path)
	}
	if err != nil {
		file.Close() // open for reading only
		return nil, fmt.Errorf("read image: %w", err)
	}
	return file, nil
}

// stat returns the present state of an entry.
func (f *directorySource) stat(entry string) (st unix.Stat_t, err error) {
	dir, base, err := f.parentDir(entry)
	if err == nil {
		err = ignoreEINTR(func() error { return unix.Fstatat(dir, base, &st, unix.AT_SYMLINK_NOFOLLOW) })
	}
	return st, err
}

func (f *directorySource) times(e *manifest.Entry) (fileTimes, error) {
	st, err := f.stat(e.Path)
	if err != nil {
		return fileTimes{}, fmt.Errorf("%w (%v)", changedError(f.path, e.Path), err)
	}
	return fileTimes{filetime.Unix(st.Mtim.Unix()), filetime.Unix(st.Ctim.Unix())}, nil
}

// isUnchanged reports whether st matches the state in which the entry was listed.
func (f *directorySource) isUnchanged(entry string, st *unix.Stat_t) bool {
	i, ok := slices.BinarySearchFunc(f.seen, entry, func(s seenFile, p string) int { return strings.Compare(s.path, p) })
	return ok && f.seen[i].fileState == stateOf(st)
}

// checkUnchanged compares the size, modification time and inode of every file with the values
// recorded when the tree was listed. It cannot detect a change that happened in the same tick of
// the file system clock as the listing.
func (f *directorySource) checkUnchanged() error {
	for _, was := range f.seen {
		now, err := f.stat(was.path)
		if err != nil {
			return fmt.Errorf("%w (%v)", changedError(f.path, was.path), err)
		}
		if stateOf(&now) != was.fileState {
			return changedError(f.path, was.path)
		}
	}
	return nil
}

// A plainFile is a file of a tree, open for reading. It avoids os.File, which tries to register
// each file with the poller. That costs three more system calls for each of many small files.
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
