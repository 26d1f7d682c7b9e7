package stripe

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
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

	flights  []flight      // unacknowledged data frames, oldest first; at most maxFlights
	acked    uint16        // data frames that the peer has acknowledged
	received uint16        // data frames from the peer
	progress time.Time     // when a frame was last acknowledged, or sent on the idle lane
	rate     meter         // of acknowledged bytes
	stalled  bool          // takes no segments while another lane can
	probe    bool          // an empty data frame is due
	stats    tcpinfo.Stats // as of the last tick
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
	return lists.First(c.lanes, func(l *lane) bool { return l.number == number })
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

// readLane processes frames until the lane fails.
func (c *Conn) readLane(l *lane) error {
	buf := make([]byte, headerBytes)
	for {
		h, err := readHeader(l, buf)
		if err != nil {
			return err
		}
		resume, err := c.readFrame(l, h)
		if err != nil {
			return err
		}
		if resume == nil {
			continue
		}
		select {
		case <-resume:
		case <-l.done:
			return net.ErrClosed
		}
	}
}

// readFrame reads the body of the frame with header h and processes the frame. If too much received
// data is waiting for the application to read it, readFrame returns a non-nil resume channel. The
// lane must then stop reading until that channel is closed.
func (c *Conn) readFrame(l *lane, h header) (resume <-chan struct{}, err error) {
	buf := bodies.Get().(*[maxBody]byte)
	defer bodies.Put(buf)
	body := buf[:h.length]
	l.Expect(len(body))
	if _, err := io.ReadFull(l, body); err != nil {
		return nil, err
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.redial.received(now, len(body))
	switch h.kind {
	case frameData:
		err = c.onData(l, h.offset, body, now)
	case frameAck:
		err = c.onAck(h.offset, body, now)
	case frameEnd:
		c.in.end = h.offset
		async.Signal(c.readable)
		async.Signal(c.writable)
	}
	if c.resume == nil && c.in.unread() >= maxUnread {
		c.resume = make(chan struct{})
	}
	return c.resume, err
}

func (c *Conn) onData(l *lane, offset int64, body []byte, now time.Time) error {
	before := c.in.received
	if err := c.in.add(offset, body); err != nil {
		return err
	}
	if c.in.received > before {
		c.path.received.add(now, int(c.in.received-before))
		async.Signal(c.readable)
	}
	l.received++
	c.lastReceived, c.ackPending = l, true
	if len(body) == 0 || c.in.received-c.ackedUpTo >= c.in.window/4 {
		async.Signal(l.kick)
	}
	c.armTimer()
	return nil
}

func (c *Conn) onAck(offset int64, body []byte, now time.Time) error {
	before := c.out.acked
	if err := c.out.ack(offset); err != nil {
		return err
	}
	c.path.acked.add(now, int(c.out.acked-before))
	async.Signal(c.writable)
	for b := body[1:]; len(b) > 0; b = b[laneAckBytes:] {
		l := c.lane(binary.BigEndian.Uint16(b))
		if l == nil {
			continue
		}
		frames := int(int16(binary.BigEndian.Uint16(b[2:]) - l.acked))
		if frames > len(l.flights) {
			return fmt.Errorf("%w: %d frames acknowledged on connection %d, but only %d were outstanding", ErrProtocol, frames, l.number, len(l.flights))
		}
		if frames <= 0 { // nothing new, or overtaken on another lane
			continue
		}
		for _, f := range l.flights[:frames] {
			l.rate.add(now, f.len())
		}
		l.flights, l.acked, l.progress = l.flights[frames:], l.acked+uint16(frames), now
	}
	c.findStalls(now)
	if c.dial != nil {
		c.width.want = max(c.width.want, min(int(body[0]), maxLossBasedLanes))
		c.widen(now)
	}
	return nil
}

const (
	// segmentTime sets the segment size while there are several lanes, as a duration at the lane's
	// throughput. About the same amount waits in the lane's socket, where no other lane can take it
	// over.
	segmentTime = 100 * time.Millisecond
	// frameTime replaces segmentTime while there is a single lane. The peer sees a frame only when
	// it is complete, so on a slow link a longer frame would look like a stall.
	frameTime = 400 * time.Millisecond
	// minSegment is large enough to keep the overhead of a frame below 2 %.
	minSegment = 4 << 10
	// maxFlights bounds the unacknowledged frames of a lane. At the bound it takes no segments.
	maxFlights = 4096
)

// writeLane sends frames until the lane fails or the stream is closed.
func (c *Conn) writeLane(l *lane) error {
	if c.dial != nil {
		if _, err := l.Write(preamble(c.key.id, l.number)); err != nil {
			return err
		}
	}
	for {
		c.mu.Lock()
		size, striping, closing := c.segmentSize(l), c.striping(), c.closing
		work := c.work
		if !l.takesSegments() {
			work = nil
			c.offerWork() // this lane may have taken the last signal
		}
		c.mu.Unlock()
		if striping {
			if err := l.AwaitSendable(size); err != nil {
				return err
			}
		}
		if !closing {
			select {
			case <-work:
			case <-l.kick:
			case <-l.done:
				return net.ErrClosed
			}
		}
		last, err := c.writeFrames(l)
		if err != nil {
			return err
		}
		if last {
			return l.Close() // ends the reader, which detaches the lane
		}
	}
}

func (l *lane) takesSegments() bool { return !l.stalled && len(l.flights) < maxFlights }

// striping reports whether the stream has several lanes or is about to. c.mu is held.
func (c *Conn) striping() bool { return len(c.lanes) > 1 || c.width.want > 1 }

// segmentSize returns the size limit for the next segment on l. c.mu is held.
func (c *Conn) segmentSize(l *lane) int {
	if !c.striping() {
		return min(max(int(l.rate.peakIn(time.Now(), frameTime)), 2*minSegment), maxBody)
	}
	return min(max(int(l.rate.bytesIn(time.Now(), segmentTime)), minSegment), maxBody)
}

// writeFrames sends the pending frames on l. last is true if they included the end of the stream.
func (c *Conn) writeFrames(l *lane) (last bool, err error) {
	buf := bodies.Get().(*[maxBody]byte)
	defer bodies.Put(buf)
	head, body, last := c.nextFrames(l, buf[:])
	if len(head) == 0 {
		return last, nil
	}
	if len(body) <= minSegment {
		_, err = l.Write(append(head, body...))
		return last, err
	}
	// The header gets a TLS record of its own. The peer reads it from the first packet, and can then
	// sleep until the whole body has arrived.
	l.Cork()
	if _, err = l.Write(head); err == nil {
		_, err = l.Write(body)
	}
	return last, errors.Join(err, l.Uncork())
}

// nextFrames returns the frames to send next on l, in two parts. The result body is the data of the
// final frame, and is stored in buf. The result head holds all the encoded bytes before that data.
// The result last is true if the stream is closing and l has nothing more to send.
func (c *Conn) nextFrames(l *lane, buf []byte) (head, body []byte, last bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lane(l.number) != l { // detached, so a segment given to it would be lost
		c.offerWork()
		return nil, nil, c.closing
	}
	if c.ackPending {
		head = c.appendAck(head)
	}
	segment, fresh := span{}, false
	if l.takesSegments() || c.closing {
		segment, fresh = c.out.next(c.segmentSize(l))
	}
	if fresh && segment.len() <= smallWrite && len(c.lanes) > 1 && !c.closing {
		c.out.repeat(segment) // a second copy of a request costs less than a retransmission timeout
	}
	c.offerWork()
	switch {
	case segment.len() == 0 && c.closing:
		return header{frameEnd, c.out.written, 0}.append(head), nil, true
	case segment.len() == 0 && !l.probe:
		return head, nil, false
	}
	if fresh {
		c.path.sent.add(now, segment.len())
		async.Signal(c.writable)
	}
	if segment.len() > smallWrite {
		c.lastBulk.Store(now.UnixNano())
	}
	if len(l.flights) == 0 {
		l.progress = now
	}
	l.flights, l.probe = append(l.flights, flight{span: segment, sent: now}), false
	c.armTimer()
	body = buf[:segment.len()]
	c.out.buf.get(segment.from, body)
	return header{frameData, segment.from, len(body)}.append(head), body, false
}

// appendAck appends an acknowledgement for all lanes. c.mu is held.
func (c *Conn) appendAck(b []byte) []byte {
	c.ackPending, c.ackWaited, c.ackedUpTo = false, false, c.in.received
	b = append(header{frameAck, c.in.received, 1 + len(c.lanes)*laneAckBytes}.append(b), byte(c.width.want))
	for _, l := range c.lanes {
		b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, l.number), l.received)
	}
	return b
}
