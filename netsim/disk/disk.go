//go:build linux && (amd64 || arm64)

package disk

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/netsim/exact"
)

// WriteBack is the time after which the kernel has written dirty pages back without a sync. Pages
// expire after 30 s (vm.dirty_expire_centisecs), and the kernel checks every 5 s.
const WriteBack = 35 * time.Second

// Config configures a Set.
type Config struct {
	// Dir contains one subdirectory for each disk. It is created if needed.
	Dir string
	// Forgets enables the tracking of unsynced changes, so that Cut can discard them. If it is
	// false, Cut loses nothing and file operations are cheaper.
	Forgets bool
}

// A Set holds all disks of a simulation. It is safe for concurrent use.
type Set struct {
	forgets bool
	base    pathBuffer // the resolved path of Config.Dir
	trash   int        // descriptor of trashDir

	mu      sync.Mutex
	disks   map[string]*Disk // by directory name; mu guards the fields from here on, and all disks
	handles []*handle        // open files and directories on disks, indexed by descriptor
	files   table[*file]     // files that are open for writing or have unsynced writes
	trashed int              // number of names allocated in trashDir
	scratch pathBuffer       // scratch buffer for diskOf
}

// A Disk is the disk of one simulated machine.
type Disk struct {
	set        *Set
	name       string
	off        bool // the power is off
	powerCycle int  // number of power-offs; descriptors from an earlier cycle cannot write

	dirty        []*file // files with unsynced writes, in the order in which they became dirty
	entryChanges []*change
	directories  table[*directory] // the directories that entryChanges refers to

	free       int64 // free bytes; applies only if limited is true
	limited    bool
	inodes     uint64      // see ReportInodes
	writeFault *writeFault // nil unless write faults are being injected
}

// A handle is the state of an open descriptor.
type handle struct {
	d          *Disk
	f          *file // nil for a directory
	dir        inode // set for a directory
	appends    bool
	powerCycle int
}

// trashDir holds removed files until the removal is synced. It is a subdirectory of Config.Dir.
const trashDir = ".lost"

// New returns a Set without disks.
func New(c Config) (*Set, error) {
	lost := filepath.Join(c.Dir, trashDir)
	if err := os.MkdirAll(lost, 0o700); err != nil {
		return nil, err
	}
	s := &Set{forgets: c.Forgets, disks: map[string]*Disk{}}
	dir, errno := openAt(atCwd, c.Dir, pathOnly, 0)
	if errno != 0 {
		return nil, fmt.Errorf("open %s: %w", c.Dir, errno)
	}
	defer closeFD(dir)
	s.base.resolve(dir)
	if s.trash, errno = openAt(dir, trashDir, pathOnly, 0); errno != 0 {
		return nil, fmt.Errorf("open %s: %w", lost, errno)
	}
	return s, nil
}

// Available reports whether Hook works in this program.
func Available() bool { return exact.HasFiles() }

// Hook makes the Set intercept this program's file system calls. It returns exact.ErrPlain if the
// program was not built by exact.Build.
func (s *Set) Hook() error { return exact.HookFiles(s.intercept, hookedCalls) }

// Add registers the named subdirectory as a disk. The directory does not have to exist yet.
func (s *Set) Add(name string) *Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := &Disk{set: s, name: name}
	s.disks[name] = d
	return d
}

// diskOf returns the disk that holds the file open as fd, or nil.
func (s *Set) diskOf(fd int) *Disk {
	s.scratch.resolve(fd)
	rest, ok := bytes.CutPrefix(s.scratch.path(), s.base.path())
	if !ok || len(rest) == 0 || rest[0] != '/' {
		return nil
	}
	name, _, _ := bytes.Cut(rest[1:], []byte{'/'})
	return s.disks[string(name)]
}

// handle returns the handle of fd, or nil if fd is not tracked.
func (s *Set) handle(fd int) *handle {
	if fd < 0 || fd >= len(s.handles) {
		return nil
	}
	return s.handles[fd]
}

// setHandle sets the handle of fd. A nil handle stops tracking fd.
func (s *Set) setHandle(fd int, h *handle) {
	if n := fd + 1 - len(s.handles); n > 0 && h != nil {
		s.handles = append(s.handles, make([]*handle, n)...)
	}
	if fd < len(s.handles) {
		s.handles[fd] = h
	}
}

// stale reports whether the disk has lost power since h was opened.
func (h *handle) stale() bool { return h.d.off || h.powerCycle != h.d.powerCycle }

// An inode identifies a file independently of its name.
type inode struct{ dev, ino uint64 }

func idOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

func (i inode) compare(j inode) int {
	return cmp.Or(cmp.Compare(i.dev, j.dev), cmp.Compare(i.ino, j.ino))
}

// A table maps inodes to values. It is a sorted slice instead of a map to keep replay exact. Inode
// numbers differ between runs, and the growth of a map depends on its keys, whereas the allocations
// of a table depend only on its length.
type table[T any] []entry[T]

type entry[T any] struct {
	id inode
	v  T
}

func (t table[T]) find(id inode) (int, bool) {
	return slices.BinarySearchFunc(t, id, func(e entry[T], id inode) int { return e.id.compare(id) })
}

// at returns the value for id, or the zero value.
func (t table[T]) at(id inode) (v T) {
	if i, ok := t.find(id); ok {
		v = t[i].v
	}
	return v
}

// put adds a value for id, which must not be in the table yet.
func (t *table[T]) put(id inode, v T) {
	i, _ := t.find(id)
	*t = slices.Insert(*t, i, entry[T]{id, v})
}

func (t *table[T]) remove(id inode) {
	if i, ok := t.find(id); ok {
		*t = slices.Delete(*t, i, i+1)
	}
}
