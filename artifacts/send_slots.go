package artifacts

import (
	"slices"
	"sync"
	"time"
)

// Send slots limit how many pieces a node uploads concurrently. Pieces that are sent one after
// another arrive sooner on average than pieces sent in parallel, so they can be forwarded sooner.
// All streams therefore share maxSendSlots slots. One slot would not fill the link, because
// acknowledgements take time and a receiver may be busy with other senders.
//
// A stream holds its slot until the receiver acknowledges the piece. A completed write is not
// enough, because the buffers along the path hold several pieces. A slot expires after maxSlotTime,
// or sooner if many streams are waiting, so that a slow receiver does not block the others. Even
// the last of MaxServed streams waits at most maxSlotWait, which is less than schedule.MinPatience.
//
// At the start of a transfer, the first pieces are the only ones that other members can forward,
// and the receivers' links are idle. A node that was idle for slotIdleReset therefore starts with
// one slot and adds one after each piece. It opens all slots at once if a slot is held for
// firstSlotTime times the current number of slots. In that case this node's link is either not the
// bottleneck, or so slow that the ramp-up makes no difference.
//
// While the node's window is tight, there is a single slot. Requests then wait where the downloader
// can cancel them without wasting data. That slot ends with the write, or when the piece could have
// been sent tightSlotPieces times.
const (
	maxSendSlots  = 5
	firstSlotTime = 300 * time.Millisecond
	slotIdleReset = 3 * time.Second
	maxSlotTime   = 1500 * time.Millisecond
	minSlotTime   = 125 * time.Millisecond
	maxSlotWait   = 4 * time.Second

	tightSlotPieces = 3
)

// distantRTT is the round-trip time at or above which a node opens all send slots immediately,
// instead of one more after each piece.
const distantRTT = 20 * time.Millisecond

// slotShare determines how many extra send slots a high-latency stream gets: one for every
// slotShare pieces in its pipeline. Only that fraction of the pipelined pieces is being uploaded at
// any time and needs a slot. The rest of the pipeline consists of offers and requests in transit,
// and of headroom that lets the throughput grow.
const slotShare = 1.5

// allSlots is how many pieces a node must have uploaded before all maxSendSlots slots are open. It
// starts with one slot and opens one more after each piece.
const allSlots = maxSendSlots - 1

// sendSlots grants send slots in the order in which they were requested.
type sendSlots struct {
	tight func() (bytesPerSec int64) // see delay.Limiter.Tight; may be nil

	mu    sync.Mutex  // guards the fields below
	inUse int         // <= slots(), unless slots() has decreased
	sent  int         // pieces sent since the node was last idle, capped at allSlots
	last  time.Time   // when a slot was last released
	queue []*sendSlot // waiting streams; <= MaxServed
	// pipelines holds the number of pieces that each stream needs in flight only to cover its
	// latency. These pieces are in transit or awaiting acknowledgement. They do not compete for the
	// link, so each adds a slot.
	pipelines   map[*server]int // in hundredths of a piece
	pipelineSum int
}

// A sendSlot is one stream's request for a slot, or the granted slot.
type sendSlot struct {
	granted   chan struct{} // closed when the stream has the slot
	bytes     int64         // of the piece
	requested time.Time     // when the slot was requested; immutable
	timer     *time.Timer   // expires the slot; nil until granted; guarded by sendSlots.mu
	released  bool          // guarded by sendSlots.mu
}

// acquire requests a slot for a piece. The returned channel is closed when the slot is granted. The
// caller must call end, whether or not the slot was granted.
func (t *sendSlots) acquire(bytes int64) (granted <-chan struct{}, end func()) {
	my := &sendSlot{granted: make(chan struct{}), bytes: bytes, requested: time.Now()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inUse == 0 && my.requested.Sub(t.last) >= slotIdleReset {
		t.sent = 0
	}
	t.queue = append(t.queue, my)
	t.next()
	return my.granted, func() { t.release(my, 1) }
}

// openAll makes all send slots available immediately. Normally they open gradually, one more after
// each uploaded piece.
func (t *sendSlots) openAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent, t.last = allSlots, time.Now()
	t.next()
}

// release frees a granted slot, or cancels a request that is still waiting for a slot. If the slot
// was granted, release adds the given number of pieces to the count of uploaded pieces. That count
// determines how many slots are open.
func (t *sendSlots) release(my *sendSlot, pieces int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if my.released {
		return
	}
	my.released = true
	if my.timer != nil {
		my.timer.Stop()
		t.inUse--
		t.sent, t.last = min(t.sent+pieces, allSlots), time.Now()
	} else {
		t.queue = slices.DeleteFunc(t.queue, func(q *sendSlot) bool { return q == my })
	}
	t.next()
}

// contended reports whether any stream is waiting for a slot.
func (t *sendSlots) contended() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.queue) > 0
}

func (t *sendSlots) single() bool { return t.tight != nil && t.tight() > 0 }

func (t *sendSlots) slots() int {
	if t.single() {
		return 1
	}
	return 1 + t.sent + t.pipelineSum/100
}

// setPipeline records how many pieces a stream needs in flight to cover its latency.
func (t *sendSlots) setPipeline(v *server, pieces float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pipelines == nil {
		t.pipelines = map[*server]int{}
	}
	hundredths := int(100 * pieces)
	t.pipelineSum += hundredths - t.pipelines[v]
	if t.pipelines[v] = hundredths; hundredths == 0 {
		delete(t.pipelines, v)
	}
	t.next()
}

// next grants free slots to the streams that have waited longest.
func (t *sendSlots) next() {
	for t.inUse < t.slots() && len(t.queue) > 0 {
		first := t.queue[0]
		t.queue = slices.Delete(t.queue, 0, 1)
		t.inUse++
		first.timer = time.AfterFunc(t.slotTime(first.bytes), func() { t.release(first, allSlots) })
		close(first.granted)
	}
}

// slotTime returns how long a newly granted slot may be held, so that no waiting stream waits
// longer than maxSlotWait.
func (t *sendSlots) slotTime(bytes int64) time.Duration {
	if t.tight != nil {
		if rate := t.tight(); rate > 0 {
			return max(maxSlotTime, time.Duration(tightSlotPieces*bytes/rate)*time.Second)
		}
	}
	d := maxSlotTime
	if t.slots() < maxSendSlots {
		d = time.Duration(t.slots()) * firstSlotTime
	}
	for i, q := range t.queue {
		d = min(d, (maxSlotWait-time.Since(q.requested))/time.Duration(i/maxSendSlots+1))
	}
	return max(d, minSlotTime)
}
