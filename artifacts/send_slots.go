package artifacts

import (
	"slices"
	"sync"
	"time"
)

// Pieces that are sent one after the other arrive sooner, on average, than pieces sent
// side by side, and can be passed on sooner. So the streams share send slots:
// maxSendSlots pieces are on their way at a time. More than one, because word that a
// piece has arrived takes a while, and a receiver that others send to as well leaves a
// part of our link free. A stream keeps its slot until the receiver has the piece: that
// it was written says little, for the buffers on the way hold several. It keeps it for
// maxSlotTime at most, and less if many wait: whoever receives slowly does not hold up
// the others. The last of MaxServed streams waits for maxSlotWait at most, less than
// schedule.MinPatience.
//
// The first pieces of an image are all that others have to pass on, and the links of those who
// receive them are free. So a node that has rested begins with one slot, and has another after each
// piece; or all of them, once one was kept for firstSlotTime for each that there is: then
// it is not this node's link that pieces wait for, or that is too slow for it to matter.
const (
	maxSendSlots  = 5
	firstSlotTime = 300 * time.Millisecond
	restTime      = 3 * time.Second
	maxSlotTime   = 1500 * time.Millisecond
	minSlotTime   = 125 * time.Millisecond
	maxSlotWait   = 4 * time.Second
)

// distantRTT is the round trip from which a node uses all slots from the start.
const distantRTT = 20 * time.Millisecond

// slotShare is the part of a stream's pipeline that holds a slot: the rest are offers and requests
// on their way, and a reserve for growth.
const slotShare = 3

// allSlots is after how many pieces there are maxSendSlots.
const allSlots = maxSendSlots - 1

// sendSlots are given out in the order in which they were asked for.
type sendSlots struct {
	mu    sync.Mutex  // guards the fields below
	inUse int         // <= slots(), unless that has fallen
	sent  int         // pieces since the last rest, as far as they count; <= allSlots
	last  time.Time   // when a slot was given back
	queue []*sendSlot // those who wait; <= MaxServed
	// pipelines are the pieces that streams need in flight only to cover their latency. They are on
	// the way or awaiting acknowledgement, not competing for the link, so each adds a slot.
	pipelines   map[*server]int // in hundredths of a piece
	pipelineSum int
}

// A sendSlot is one stream's.
type sendSlot struct {
	granted  chan struct{} // closed when the stream has the slot
	asked    time.Time     // set once
	timer    *time.Timer   // set then; sendSlots.mu guards it
	released bool          // sendSlots.mu guards it
}

// acquire queues for a slot. end must be called, whether it is granted or not.
func (t *sendSlots) acquire() (come <-chan struct{}, end func()) {
	my := &sendSlot{granted: make(chan struct{}), asked: time.Now()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inUse == 0 && my.asked.Sub(t.last) >= restTime {
		t.sent = 0
	}
	t.queue = append(t.queue, my)
	t.next()
	return my.granted, func() { t.release(my, 1) }
}

// openAll makes all slots available now, instead of one more after each piece.
func (t *sendSlots) openAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent, t.last = allSlots, time.Now()
	t.next()
}

// release gives a slot back, which counts as so many pieces, or up.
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

// crowded reports whether somebody waits.
func (t *sendSlots) crowded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.queue) > 0
}

func (t *sendSlots) slots() int { return 1 + t.sent + t.pipelineSum/100 }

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

// next lets whoever waits the longest have a slot that is free.
func (t *sendSlots) next() {
	for t.inUse < t.slots() && len(t.queue) > 0 {
		first := t.queue[0]
		t.queue = slices.Delete(t.queue, 0, 1)
		t.inUse++
		first.timer = time.AfterFunc(t.slotTime(), func() { t.release(first, allSlots) })
		close(first.granted)
	}
}

// slotTime is how long a slot may be kept that is given now, so that none of those who
// wait does so for longer than maxSlotWait.
func (t *sendSlots) slotTime() time.Duration {
	d := maxSlotTime
	if t.slots() < maxSendSlots {
		d = time.Duration(t.slots()) * firstSlotTime
	}
	for i, q := range t.queue {
		d = min(d, (maxSlotWait-time.Since(q.asked))/time.Duration(i/maxSendSlots+1))
	}
	return max(d, minSlotTime)
}
