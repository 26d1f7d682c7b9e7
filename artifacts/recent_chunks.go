package artifacts

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// recentBytes bounds what a fetch keeps in memory of what came last.
const recentBytes = 8 << 20

// recentChunks keeps the chunks that came last, verified, for a moment: what has just
// come is what others ask for next, and reading it back would cost a read and a hash of
// every byte passed on. It is a ring of bytes in which the newest chunks overwrite the
// oldest. Sessions read straight into it, each into a lease. It is safe for concurrent use.
type recentChunks struct {
	bytes int64 // of the ring

	mu     sync.Mutex // guards the fields below, and those of leases
	ring   []byte
	next   int          // where the next lease begins in ring, if there is room
	leases []*lease     // in the order in which they lie from next on, round the ring; no two share bytes
	place  map[int]kept // by chunk
}

// A lease is a part of the ring. Its bytes are its holder's alone until it is settled.
type lease struct {
	from, to   int
	settled    bool
	first, end int // the chunks that it keeps
}

// kept is a chunk's place in the ring.
type kept struct{ from, to int }

// newRecentChunks is for an image of so many bytes. It takes memory with the first lease.
func newRecentChunks(bytes int64) *recentChunks {
	return &recentChunks{bytes: min(bytes, recentBytes), place: map[int]kept{}}
}

// lease returns an empty slice with room for so many bytes, one at least, in the place of the oldest chunks.
// The lease must be settled. It is nil if those of others leave no room.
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
		case r.leases[0].settled:
			r.forget(r.leases[0])
			r.leases = r.leases[1:]
		default: // a slow sender's
			r.next, r.leases = r.leases[0].to, append(r.leases[1:], r.leases[0])
		}
	}
	return nil, nil
}

// forget drops the chunks of a lease, but for those that a newer one has too.
func (r *recentChunks) forget(l *lease) {
	for n := l.first; n < l.end; n++ {
		if k := r.place[n]; k.from >= l.from && k.from < l.to {
			delete(r.place, n)
		}
	}
}

// settle ends a lease, which begins with these verified chunks, first and so on, or with none.
func (r *recentChunks) settle(l *lease, first int, chunks []manifest.Chunk) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.settled, l.first, l.end = true, first, first+len(chunks)
	at := l.from
	for k, c := range chunks {
		r.place[first+k] = kept{at, at + int(c.Bytes)}
		at += int(c.Bytes)
	}
	if r.next == l.to && r.leases[len(r.leases)-1] == l { // the next may have what was not needed
		if r.next, l.to = at, at; at == l.from {
			r.leases = r.leases[:len(r.leases)-1]
		}
	}
}

// get returns a copy of a chunk, in buf if it is large enough.
func (r *recentChunks) get(chunk int, buf []byte) (data []byte, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k, ok := r.place[chunk]
	if !ok {
		return nil, false
	}
	return append(buf[:0], r.ring[k.from:k.to]...), true
}
