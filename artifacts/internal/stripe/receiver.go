package stripe

import (
	"fmt"
	"slices"
	"sort"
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
