package artifacts

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// recentBytes limits the size of a download's cache of recent chunks.
const recentBytes = 8 << 20

// recentChunks caches the most recently received and verified chunks. Other members usually request
// these chunks next, and the cache saves reading and hashing them again.
//
// The cache is a ring buffer in which new chunks overwrite the oldest. Each session leases a part
// of the ring and reads from the network directly into it. It is safe for concurrent use.
type recentChunks struct {
	bytes int64 // size of the ring

	mu     sync.Mutex // guards the fields below, and those of leases
	ring   []byte
	next   int              // offset in ring at which the next lease starts, if it fits
	leases []*lease         // in ring order, starting at next; they do not overlap
	place  map[int]ringSpan // by chunk index
}

// A lease is a part of the ring. Its holder has exclusive access until the lease is committed.
type lease struct {
	from, to   int
	committed  bool
	first, end int // the lease holds the chunks first to end-1
}

// ringSpan is the position of a chunk in the ring.
type ringSpan struct{ from, to int }

// newRecentChunks returns a cache for an image of the given size. The ring is allocated on the
// first lease.
func newRecentChunks(bytes int64) *recentChunks {
	return &recentChunks{bytes: min(bytes, recentBytes), place: map[int]ringSpan{}}
}

// lease reserves space in the cache for new chunks, and evicts the oldest chunks if necessary. It
// returns the reservation (a lease) and an empty slice whose capacity is the given number of bytes.
// That number must be positive. The caller must pass the lease to commit. If uncommitted leases
// leave too little space, the returned lease is nil.
func (r *recentChunks) lease(bytes int) (*lease, []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ring == nil {
		r.ring = make([]byte, r.bytes)
	}
	for rounds := 0; rounds < 2 && bytes <= len(r.ring); {
		free := len(r.ring)
		if len(r.leases) > 0 && r.leases[0].from >= r.next {
			free = r.leases[0].from
		}
		switch {
		case r.next+bytes <= free:
			l := &lease{from: r.next, to: r.next + bytes}
			r.next, r.leases = l.to, append(r.leases, l)
			return l, r.ring[l.from:l.from:l.to]
		case free == len(r.ring):
			r.next = 0
			rounds++
		case r.leases[0].committed:
			r.forget(r.leases[0])
			r.leases = r.leases[1:]
		default: // skip an uncommitted lease, held by a slow session
			r.next, r.leases = r.leases[0].to, append(r.leases[1:], r.leases[0])
		}
	}
	return nil, nil
}

// forget evicts the chunks of a lease, except those that a newer lease also holds.
func (r *recentChunks) forget(l *lease) {
	for n := l.first; n < l.end; n++ {
		if k := r.place[n]; k.from >= l.from && k.from < l.to {
			delete(r.place, n)
		}
	}
}

// commit ends the lease l and adds the given verified chunks to the cache. Their data must lie at
// the start of the leased space. The chunks are numbered consecutively, starting with the number
// given as first. The list of chunks may be empty.
func (r *recentChunks) commit(l *lease, first int, chunks []manifest.Chunk) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.committed, l.first, l.end = true, first, first+len(chunks)
	at := l.from
	for k, c := range chunks {
		r.place[first+k] = ringSpan{at, at + int(c.Bytes)}
		at += int(c.Bytes)
	}
	if r.next == l.to && r.leases[len(r.leases)-1] == l { // the next lease can reuse the unused tail
		if r.next, l.to = at, at; at == l.from {
			r.leases = r.leases[:len(r.leases)-1]
		}
	}
}

// get returns a copy of a cached chunk. It stores the copy in buf if buf is large enough.
func (r *recentChunks) get(chunk int, buf []byte) (data []byte, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k, ok := r.place[chunk]
	if !ok {
		return nil, false
	}
	return append(buf[:0], r.ring[k.from:k.to]...), true
}
