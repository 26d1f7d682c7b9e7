package durable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// partBytes is how many bytes of a Reserve are freed at a time. One part is enough for most vital
// files. Freeing the space in parts keeps another process that is filling the disk from taking all
// of it at once.
const partBytes = 64 << 10

// A Reserve is a file that holds disk space for vital files, which must be writable on a full disk.
// These are the files that the robot's next start depends on, and the halt token. Callers write
// them below the reserve's directory through Retry or WriteVital, and need no reference to the
// Reserve. Other files must not use it, because they would exhaust it. It is safe for concurrent
// use.
type Reserve struct {
	dir   string // absolute
	bytes int64

	mu   sync.Mutex // guards left, and the file's length
	left int64
}

// reserves holds the open reserves of this process, by directory.
var reserves = struct {
	sync.Mutex
	in map[string]*Reserve
}{in: map[string]*Reserve{}}

// Keep opens the disk space reserve of dir, which is stored in a file named "reserve". The
// parameter bytes is the size of the reserve when it is full. Keep does not change the size of the
// file; Refill does. A directory can have only one open reserve.
func Keep(dir string, bytes int64) (*Reserve, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	r := &Reserve{dir: dir, bytes: bytes}
	st, err := os.Stat(r.path())
	switch {
	case err == nil:
		r.left = min(st.Size(), bytes)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	reserves.Lock()
	defer reserves.Unlock()
	if reserves.in[dir] != nil {
		return nil, fmt.Errorf("durable: %s already has reserved space", dir)
	}
	reserves.in[dir] = r
	return r, nil
}

func (r *Reserve) path() string { return filepath.Join(r.dir, "reserve") }

// Close stops using the reserve. The file remains.
func (r *Reserve) Close() {
	reserves.Lock()
	defer reserves.Unlock()
	if reserves.in[r.dir] == r {
		delete(reserves.in, r.dir)
	}
}

// Left returns the number of bytes currently reserved.
func (r *Reserve) Left() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.left
}

// Refill restores the reserve to its full size. The caller must ensure that there is enough free
// space, so that the reserve does not fill the disk itself.
func (r *Reserve) Refill() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left >= r.bytes {
		return nil
	}
	f, err := os.OpenFile(r.path(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	// Write random bytes, because some file systems allocate no space for zeros.
	part := make([]byte, partBytes)
	for at := r.left; at < r.bytes && err == nil; at += partBytes {
		for i := 0; i < len(part); i += 8 {
			binary.LittleEndian.PutUint64(part[i:], rand.Uint64())
		}
		_, err = f.WriteAt(part[:min(partBytes, r.bytes-at)], at)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return errors.Join(err, f.Truncate(r.left), f.Close())
	}
	r.left = r.bytes
	return f.Close()
}

// releasePart frees one part of the reserve, and reports whether any space was freed.
func (r *Reserve) releasePart() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left == 0 {
		return false
	}
	left := max(r.left-partBytes, 0)
	f, err := os.OpenFile(r.path(), os.O_WRONLY, 0)
	if err != nil {
		r.left = 0 // the file was probably deleted, so it holds no space
		return errors.Is(err, fs.ErrNotExist)
	}
	if err := errors.Join(f.Truncate(left), f.Sync(), f.Close()); err != nil {
		return false
	}
	r.left = left
	return true
}

// Retry calls the given function, which writes the file at path. If the write fails because the
// disk is full, Retry frees a part of the disk space reserve and tries again, until the reserve is
// empty. It uses the reserve of the nearest directory above path that has a reserve.
func Retry(path string, write func() error) error {
	for {
		err := write()
		if !isDiskFull(err) {
			return err
		}
		r := reserveFor(path)
		if r == nil || !r.releasePart() {
			return err
		}
	}
}

// isDiskFull reports whether err means that the disk is full or the user's quota is exhausted.
func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// reserveFor returns the reserve of the nearest directory above path that has one, or nil.
func reserveFor(path string) *Reserve {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil
	}
	reserves.Lock()
	defer reserves.Unlock()
	var best *Reserve
	for dir, r := range reserves.in {
		if strings.HasPrefix(path, dir+string(filepath.Separator)) && (best == nil || len(dir) > len(best.dir)) {
			best = r
		}
	}
	return best
}
