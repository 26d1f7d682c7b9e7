package stripe

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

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
		signal(c.readable)
		signal(c.writable)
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
		signal(c.readable)
	}
	l.received++
	c.lastReceived, c.ackPending = l, true
	if len(body) == 0 || c.in.received-c.ackedUpTo >= c.in.window/4 {
		signal(l.kick)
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
	signal(c.writable)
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
