//go:build linux && (amd64 || arm64)

package disk

import (
	"math/rand/v2"
	"syscall"
)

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
