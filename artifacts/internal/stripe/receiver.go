package stripe

import (
	"fmt"
	"slices"
	"sort"
	"sync"
)

// maxGaps limits how many separate byte ranges the receiver stores while it waits for earlier data.
// It equals the number of minimum-size segments that fit in bulkWindow.
const maxGaps = bulkWindow / minSegment

// A receiver puts segments back in order.
type receiver struct {
	window   int64
	buf      pages
	consumed int64  // offset of the next byte for the application
	received int64  // everything before it has arrived
	ahead    []span // arrived after a gap; sorted, not touching
	end      int64  // length of the stream; -1 until the peer closes
}

// add stores a segment, which may repeat or overlap others.
func (r *receiver) add(offset int64, b []byte) error {
	s := span{max(offset, r.received), offset + int64(len(b))}
	if s.from >= s.to {
		return nil
	}
	if s.to > r.received+r.window {
		return fmt.Errorf("%w: data up to offset %d, but the window ends at %d", ErrProtocol, s.to, r.received+r.window)
	}
	r.buf.put(s.from, b[s.from-offset:])
	i := sort.Search(len(r.ahead), func(i int) bool { return r.ahead[i].to >= s.from })
	j := i
	for ; j < len(r.ahead) && r.ahead[j].from <= s.to; j++ {
		s = span{min(s.from, r.ahead[j].from), max(s.to, r.ahead[j].to)}
	}
	if s.from == r.received {
		r.received, r.ahead = s.to, slices.Delete(r.ahead, i, j)
		return nil
	}
	if r.ahead = slices.Replace(r.ahead, i, j, s); len(r.ahead) > maxGaps {
		return fmt.Errorf("%w: more than %d gaps in the stream", ErrProtocol, maxGaps)
	}
	return nil
}

func (r *receiver) unread() int64 { return r.received - r.consumed }

func (r *receiver) read(b []byte) int {
	n := min(int64(len(b)), r.unread())
	r.buf.get(r.consumed, b[:n])
	r.consumed += n
	r.buf.discard(r.consumed)
	return int(n)
}

// complete reports whether the peer has closed and all its data has arrived.
func (r *receiver) complete() bool { return r.end >= 0 && r.received >= r.end }

const pageBytes = 32 << 10

type page [pageBytes]byte

var freePages = sync.Pool{New: func() any { return new(page) }}

// pages is a sparse buffer, addressed by stream offset. It allocates memory only for pages that
// were written.
type pages struct {
	first int64 // page number of list[0]
	list  []*page
}

// put stores b at an offset that has not been discarded.
func (p *pages) put(offset int64, b []byte) {
	for len(b) > 0 {
		i := int(offset/pageBytes - p.first)
		for len(p.list) <= i {
			p.list = append(p.list, nil)
		}
		if p.list[i] == nil {
			p.list[i] = freePages.Get().(*page)
		}
		n := copy(p.list[i][offset%pageBytes:], b)
		offset, b = offset+int64(n), b[n:]
	}
}

// get fills b with the data stored at offset.
func (p *pages) get(offset int64, b []byte) {
	for len(b) > 0 {
		n := copy(b, p.list[offset/pageBytes-p.first][offset%pageBytes:])
		offset, b = offset+int64(n), b[n:]
	}
}

// discard frees the whole pages before the given offset. All data before that offset must have been
// stored.
func (p *pages) discard(before int64) {
	n := int(before/pageBytes - p.first)
	for _, free := range p.list[:n] {
		freePages.Put(free)
	}
	p.first, p.list = p.first+int64(n), slices.Delete(p.list, 0, n)
}
