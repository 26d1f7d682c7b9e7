//go:build linux && (amd64 || arm64)

package disk

import (
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A file is a tracked file: it is open for writing or has unsynced writes.
type file struct {
	d       *Disk
	id      inode
	fd      int // the simulator's own read-write descriptor
	handles int // number of descriptors that the program has open

	// pages holds the last synced contents of each page that was written since, by page number. A
	// nil value stands for zeros or a page beyond the end of the file. The map is nil if the file
	// is synced.
	pages map[int64][]byte
	size  int64     // size at the last sync
	last  time.Time // time of the last write
}

// length returns the current size of the file.
func (f *file) length() int64 {
	st, e := stat(f.fd)
	if e != 0 {
		return 0
	}
	return st.Size
}

// savePages saves the synced contents of the pages from off to end before they are modified.
func (f *file) savePages(off, end int64) {
	if !f.d.set.forgets {
		return
	}
	f.last = time.Now()
	if f.pages == nil {
		f.pages, f.size = map[int64][]byte{}, f.length()
		f.d.dirty = append(f.d.dirty, f)
		if len(f.d.dirty)%writeBackEvery == 0 {
			f.d.writeBack()
		}
	}
	for n := off / page; n*page < end; n++ {
		if _, ok := f.pages[n]; ok {
			continue
		}
		f.pages[n] = nil
		if n*page >= f.size {
			continue
		}
		was := make([]byte, page)
		k, _ := readAt(f.fd, was[:min(page, f.size-n*page)], n*page) // reads from a RAM disk do not fail
		if !zero(was[:k]) {
			f.pages[n] = was
		}
	}
}

func zero(b []byte) bool {
	return !slices.ContainsFunc(b, func(x byte) bool { return x != 0 })
}

// markSynced records that the current contents of f are durable.
func (f *file) markSynced() {
	f.pages = nil
	f.d.set.release(f)
}

// write writes data at the offset off.
func (h *handle) write(data []byte, off int64) (int, syscall.Errno) {
	f, d := h.f, h.d
	if h.stale() {
		return 0, unix.EIO
	}
	if off < 0 {
		return 0, unix.EINVAL
	}
	n, e := d.allocatePages(f, off, len(data))
	if e != 0 || n == 0 {
		return 0, e
	}
	data = data[:n]
	f.savePages(off, off+int64(n))
	if d.writeFault != nil {
		return n, d.writeFault.write(f, data, off)
	}
	if n, e = writeAt(f.fd, data, off); n > 0 {
		e = 0 // a short write; the next write reports the error
	}
	return n, e
}

// writeAtCursor writes data at the file offset of fd, and advances the offset.
func (h *handle) writeAtCursor(fd int, data []byte) (int, syscall.Errno) {
	off, e := int64(0), syscall.Errno(0)
	if h.appends {
		off = h.f.length()
	} else if off, e = seek(fd, 0, unix.SEEK_CUR); e != 0 {
		return 0, e
	}
	n, e := h.write(data, off)
	if e == 0 {
		_, e = seek(fd, off+int64(n), unix.SEEK_SET)
	}
	return n, e
}

// truncate changes the size of the file.
func (h *handle) truncate(size int64) syscall.Errno {
	f := h.f
	if h.stale() {
		return unix.EIO
	}
	if size < 0 {
		return unix.EINVAL
	}
	if was := f.length(); size < was {
		f.savePages(size, was)
	} else {
		f.savePages(was, was) // only the size changes
	}
	used := f.allocatedBytes()
	e := truncate(f.fd, size)
	h.d.deallocate(used - f.allocatedBytes())
	return e
}

// sync makes the contents of a file, or the entries of a directory, durable.
func (h *handle) sync() syscall.Errno {
	switch {
	case h.stale():
		return unix.EIO
	case h.f != nil:
		h.d.syncFiles(func(f *file) bool { return f == h.f })
	default:
		h.d.syncEntries(func(c *change) bool { return c.in(h.dir) })
	}
	return 0
}

// syncAll handles syncfs, which makes the whole disk durable.
func (h *handle) syncAll() syscall.Errno {
	if h.stale() {
		return unix.EIO
	}
	h.d.syncAll()
	return 0
}

// syncAll marks all files and directory changes as synced.
func (d *Disk) syncAll() {
	d.syncFiles(func(*file) bool { return true })
	d.syncEntries(func(*change) bool { return true })
}

// writeBack marks changes older than WriteBack as synced.
func (d *Disk) writeBack() {
	now := time.Now()
	d.syncFiles(func(f *file) bool { return now.Sub(f.last) > WriteBack })
	d.syncEntries(func(c *change) bool { return now.Sub(c.at) > WriteBack })
}

// syncFiles marks the selected dirty files as synced.
func (d *Disk) syncFiles(which func(*file) bool) {
	rest := d.dirty[:0:0]
	for _, f := range d.dirty {
		if which(f) {
			f.markSynced()
		} else {
			rest = append(rest, f)
		}
	}
	d.dirty = rest
}

// The kinds of write faults.
const (
	Torn    = "torn"    // only the first sectors are written
	Lost    = "lost"    // nothing is written
	Flipped = "flipped" // one bit is flipped
)

// A writeFault corrupts a fraction of a disk's writes.
type writeFault struct {
	kind string
	rate float64
	seed uint64
	n    uint64 // number of writes so far
	lost int
}

// Lie makes the disk silently corrupt a fraction of all later writes; rate is that fraction. kind
// is Torn, Lost or Flipped. Whether a write is corrupted depends only on seed and on the write's
// sequence number.
func (d *Disk) Lie(kind string, rate float64, seed uint64) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.writeFault = &writeFault{kind: kind, rate: rate, seed: seed}
}

// Honest stops the fault injection started by Lie. It returns the number of corrupted writes and
// the total number of writes.
func (d *Disk) Honest() (corrupted, writes int) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	if d.writeFault != nil {
		corrupted, writes = d.writeFault.lost, int(d.writeFault.n)
	}
	d.writeFault = nil
	return corrupted, writes
}

// write writes data, possibly corrupted. The file always gets the size that a correct write would
// give it.
func (l *writeFault) write(f *file, data []byte, off int64) syscall.Errno {
	l.n++
	r := rand.New(rand.NewPCG(l.seed, l.n))
	if r.Float64() >= l.rate {
		_, e := writeAt(f.fd, data, off)
		return e
	}
	l.lost++
	end := off + int64(len(data))
	switch l.kind {
	case Flipped:
		data = append([]byte(nil), data...)
		bit := r.IntN(len(data) * 8)
		data[bit/8] ^= 1 << (bit % 8)
	case Torn:
		data = data[:r.IntN((len(data)+sector-1)/sector)*sector]
	case Lost:
		data = nil
	}
	if _, e := writeAt(f.fd, data, off); e != 0 {
		return e
	}
	if f.length() < end {
		return truncate(f.fd, end)
	}
	return 0
}
