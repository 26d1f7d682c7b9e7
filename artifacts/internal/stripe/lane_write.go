package stripe

import (
	"encoding/binary"
	"errors"
	"net"
	"time"
)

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
		signal(c.writable)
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
