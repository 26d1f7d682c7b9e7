package stripe

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/internal/tcp"
)

// maxLanes limits the lanes of one stream. It allows maxLossBasedLanes, plus replacements for
// stalled lanes.
const maxLanes = 40

// A lane is a Lane with the state of its two goroutines. Conn.mu guards the fields after done.
type lane struct {
	Lane
	endpoint *Endpoint
	number   uint16
	kick     chan struct{} // depth 1: wakes the writer for an acknowledgement or a change of state
	done     chan struct{} // closed by end

	flights  []flight  // unacknowledged data frames, oldest first; at most maxFlights
	acked    uint16    // data frames that the peer has acknowledged
	received uint16    // data frames from the peer
	progress time.Time // when a frame was last acknowledged, or sent on the idle lane
	rate     meter     // of acknowledged bytes
	stalled  bool      // takes no segments while another lane can
	probe    bool      // an empty data frame is due
	stats    tcp.Stats // as of the last tick
}

// A flight is a segment that was sent and is not acknowledged yet.
type flight struct {
	span
	sent     time.Time
	repeated bool // also queued for another lane
}

// bodies holds the buffers for frames in transit, so that idle lanes need none.
var bodies = sync.Pool{New: func() any { return new([maxBody]byte) }}

// attach adds a lane to the stream and starts its goroutines. It returns false if the stream has
// ended or cannot take the lane.
func (c *Conn) attach(with Lane, number uint16) bool {
	l := &lane{Lane: with, endpoint: c.endpoint, number: number, kick: make(chan struct{}, 1), done: make(chan struct{}), stats: with.Link()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.closed || len(c.lanes) >= maxLanes || c.lane(number) != nil {
		return false
	}
	if len(c.lanes) == 0 {
		c.path = path{busiest: l, rtt: l.stats.RTT, minRTT: l.stats.MinRTT}
		c.width.lossBased = with.CongestionControl() != "bbr"
	}
	c.lanes = append(c.lanes, l)
	c.endpoint.countLanes(1)
	c.redial.lastActivity = time.Now()
	c.findStalls(time.Now())
	c.armTimer()
	go func() { c.detach(l, c.readLane(l)) }()
	go func() {
		if err := c.writeLane(l); err != nil {
			c.detach(l, err)
		}
	}()
	return true
}

// lane returns the lane with this number, or nil. c.mu is held.
func (c *Conn) lane(number uint16) *lane {
	for _, l := range c.lanes {
		if l.number == number {
			return l
		}
	}
	return nil
}

// detach removes a lane that has ended. The remaining lanes resend the segments that were in flight
// on the removed lane. If no lane is left, the stream fails.
func (c *Conn) detach(l *lane, err error) {
	c.mu.Lock()
	i := slices.Index(c.lanes, l)
	if i < 0 {
		c.mu.Unlock()
		return
	}
	c.lanes = slices.Delete(slices.Clone(c.lanes), i, i+1)
	for _, f := range l.flights {
		c.out.repeat(f.span)
	}
	c.redial.laneEnded(time.Now())
	c.findStalls(time.Now())
	fatal := len(c.lanes) == 0 || errors.Is(err, ErrProtocol)
	c.mu.Unlock()
	l.end()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF // only an end frame ends the stream
	}
	if fatal {
		c.fail(fmt.Errorf("stripe: connection %d: %w", l.number, err))
	}
}

// end closes the lane. It is called exactly once, by the goroutine that removes l from its stream.
func (l *lane) end() {
	close(l.done)
	_ = l.Reset() // an error means that the connection has already ended
	l.endpoint.countLanes(-1)
}
