package stripe

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

const (
	// slowTick is the period of the timer with one lane, where it only delays acknowledgements
	// and watches for loss and silence. minTick is the shortest period with several lanes.
	slowTick = 400 * time.Millisecond
	minTick  = 50 * time.Millisecond
	// A lane has stalled after stallRTTs round trips and stallSlack without progress. That leaves TCP
	// the time for two retransmission timeouts, and the peer the time to acknowledge. Under heavy loss,
	// a shorter time resends much data that TCP would have delivered.
	stallRTTs  = 8
	stallSlack = 300 * time.Millisecond
	// idleStallRTTs and idleStallSlack replace them while the stream has no new data to send. The other
	// lanes are then idle, and the peer cannot read on until the late segment arrives.
	idleStallRTTs  = 3
	idleStallSlack = 150 * time.Millisecond
	// overdueStalls is how many stall timeouts a segment may take on a lane that does make progress.
	overdueStalls = 3
)

// armTimer schedules tick unless it is already scheduled. c.mu is held.
func (c *Conn) armTimer() {
	if c.timer != nil || c.err != nil {
		return
	}
	period := slowTick
	if c.striping() {
		period = min(max(c.path.rtt/2, minTick), slowTick)
	}
	c.timer = time.AfterFunc(period, c.tick)
}

// tick does the periodic work of a stream that is not idle.
func (c *Conn) tick() {
	c.mu.Lock()
	lanes := c.lanes
	c.mu.Unlock()
	stats := lists.Map(lanes, (*lane).Link)
	if !c.maintain(time.Now(), lanes, stats) {
		c.fail(errSilent)
	}
}

// maintain updates the measurements, handles stalls and schedules acknowledgements. It returns
// false if the stream must fail.
func (c *Conn) maintain(now time.Time, lanes []*lane, stats []tcpinfo.Stats) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = nil
	if c.err != nil || len(c.lanes) == 0 {
		return true
	}
	c.measure(lanes, stats)
	c.findStalls(now)
	if c.dial == nil && c.width.grow(now, &c.path, len(c.lanes), c.backlogged(now), c.endpoint.senders(c), c.endpoint.spareLanes()) {
		c.ackPending = true
	}
	if c.dial != nil && !c.watchSilence(now) {
		return false
	}
	// With one lane, the dialer's next request usually carries the acknowledgement.
	if c.ackPending && (c.ackWaited || c.dial == nil || c.striping()) {
		async.Signal(c.ackLane().kick)
	}
	c.ackWaited = c.ackPending
	if c.ackPending || c.redial.probeDue() || slices.ContainsFunc(c.lanes, func(l *lane) bool { return len(l.flights) > 0 }) {
		c.armTimer()
	}
	return true
}

// ackLane returns the lane that is most likely to work. c.mu is held, and there is at least one
// lane.
func (c *Conn) ackLane() *lane {
	if l := c.lastReceived; l != nil && c.lane(l.number) == l {
		return l
	}
	return c.lanes[len(c.lanes)-1]
}

// backlogged reports whether the stream has more data to send than its TCP connections can carry,
// so that the network and not the application limits the throughput. c.mu is held.
func (c *Conn) backlogged(now time.Time) bool {
	return c.out.written-c.out.sent >= minSegment || slices.ContainsFunc(c.lanes, func(l *lane) bool {
		return len(l.flights) > 0 && l.flights[0].len() > smallWrite && now.Sub(l.flights[0].sent) > 2*c.path.rtt+stallSlack
	})
}

// findStalls marks a lane as stalled if it makes no progress, and queues the lane's unacknowledged
// segments to be resent on the other lanes. If no lane at all is making progress, findStalls marks
// no lane and resends nothing. c.mu is held.
func (c *Conn) findStalls(now time.Time) {
	timeout := stallRTTs*c.path.rtt + stallSlack
	if c.out.sent == c.out.written {
		timeout = idleStallRTTs*c.path.rtt + idleStallSlack
	}
	stalled := func(l *lane) bool { return len(l.flights) > 0 && now.Sub(l.progress) > timeout }
	working := slices.ContainsFunc(c.lanes, func(l *lane) bool { return !stalled(l) })
	for _, l := range c.lanes {
		was := l.stalled
		if l.stalled = working && stalled(l); was && !l.stalled || len(l.flights) >= maxFlights/2 {
			async.Signal(l.kick)
		}
		for i := 0; working && len(c.lanes) > 1 && i < len(l.flights); i++ {
			if f := &l.flights[i]; !f.repeated && (l.stalled || now.Sub(f.sent) > overdueStalls*timeout) {
				f.repeated = true
				c.out.repeat(f.span)
			}
		}
	}
	c.offerWork()
}
