package fabric

import (
	"io"
	"net"
	"os"
	"slices"
	"time"
)

// A conn is one end of a stream.
type conn struct {
	host          *Host
	boot          int // the host's boot counter when the stream was opened
	numbered      int // Host.renumbered when the stream was opened; ignored for loopback
	local, remote *net.TCPAddr
	in, out       *halfStream
	urgent        bool
	mapping       *streamMapping // nil unless the stream passes through NAT

	// The fields below are guarded by Net.mu.
	listener      *listener // the listener that will accept the connection, on the accepting side
	readable      condition
	writable      condition
	readDeadline  time.Time
	writeDeadline time.Time
	closed        bool  // Close was called
	err           error // why the connection ended: reset, timed out, crashed, or fully closed
}

// rejects reports whether c cannot accept the arriving segment s. The caller must then respond with
// a reset. For the first segment of a stream, rejects also adds c to the listener's accept queue,
// and reports true if c cannot be added.
func (c *conn) rejects(s *segment) bool {
	switch {
	case c.boot != c.host.boot || !c.host.running:
		return true
	case s.kind == Opened:
		return !c.listener.enqueue(c)
	case s.kind == Ended && c.closed: // both ends have closed
		return c.err != nil && c.err != net.ErrClosed
	}
	return c.err != nil || c.closed
}

// register adds c to its host's connections.
func (c *conn) register() {
	p := &c.host.ports
	p.conns = append(p.conns, c)
	p.used[uint16(c.local.Port)]++
}

// unregister marks c as ended and removes it from its host's connections.
func (c *conn) unregister() {
	if c.err == nil {
		c.err = net.ErrClosed
	}
	p := &c.host.ports
	i := slices.Index(p.conns, c)
	if i < 0 {
		return
	}
	last := len(p.conns) - 1
	p.conns[i], p.conns[last] = p.conns[last], nil
	p.conns = p.conns[:last]
	port := uint16(c.local.Port)
	if p.used[port]--; p.used[port] == 0 {
		delete(p.used, port)
	}
}

// abort ends c immediately and discards its unsent data. After a reset or a timeout, received data
// can still be read.
func (c *conn) abort(err error) {
	if c.err != nil {
		return
	}
	c.err = err
	c.unregister()
	b := &c.host.net.buffers
	for _, line := range []*fifo[*segment]{&c.out.resend, &c.out.unsent} {
		for line.len() > 0 {
			c.out.drop(line.pop())
		}
	}
	c.out.waiting = 0
	if err != errReset && err != errTimedOut {
		c.in.discard(b)
	}
	c.readable.broadcast()
	c.writable.broadcast()
}

// discard drops the unread data.
func (h *halfStream) discard(b *buffers) {
	for h.unread.len() > 0 {
		b.put(h.unread.pop())
	}
	h.unreadBytes, h.readOffset = 0, 0
}

func (c *conn) opError(op string, err error) error {
	return opError(op, "tcp", c.local, c.remote, err)
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// Read reads received data. It returns io.EOF at the end of the stream. After a reset, it first
// returns the data that arrived before the reset.
func (c *conn) Read(b []byte) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case expired(c.readDeadline):
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case len(b) == 0:
			return 0, nil
		case c.in.unreadBytes > 0:
			return c.in.read(b), nil
		case c.in.ended && c.err != errCrashed && c.err != errEnded:
			return 0, io.EOF
		case c.err != nil:
			return 0, c.opError("read", c.err)
		}
		n.wait(&c.readable, c.readDeadline)
	}
}

// read copies up to len(b) unread bytes into b. At least one byte must be available.
func (h *halfStream) read(b []byte) (size int) {
	n := h.from.host.net
	for size < len(b) && h.unreadBytes > 0 {
		first := *h.unread.first()
		k := copy(b[size:], first[h.readOffset:])
		size, h.readOffset, h.unreadBytes = size+k, h.readOffset+k, h.unreadBytes-k
		if h.readOffset == len(first) {
			h.readOffset = 0
			n.buffers.put(h.unread.pop())
		}
	}
	if h.next() != nil {
		h.trySend(n.now())
	}
	return size
}

// Write queues b. It blocks while the send buffer, whose size is Config.Window, is full.
func (c *conn) Write(b []byte) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	h := c.out
	for h.writing && c.checkWritable() == nil {
		n.wait(&c.writable, c.writeDeadline)
	}
	defer c.writable.broadcast() // wake the next Write
	done := 0
	for first := true; first || done < len(b); first = false {
		if err := c.checkWritable(); err != nil {
			return done, c.opError("write", err)
		}
		if h.waiting >= n.cfg.Window {
			h.writing = true
			n.wait(&c.writable, c.writeDeadline)
			h.writing = false
			continue
		}
		done += h.queue(b[done:min(len(b), done+n.cfg.Window-h.waiting)])
		h.trySend(n.now())
	}
	return done, nil
}

// checkWritable returns the error that a write would fail with, or nil.
func (c *conn) checkWritable() error {
	switch {
	case c.closed:
		return net.ErrClosed
	case expired(c.writeDeadline):
		return os.ErrDeadlineExceeded
	case c.err == errReset:
		return errPipe
	case c.err != nil:
		return c.err
	case c.out.finished:
		return errPipe
	}
	return nil
}

// queue appends a prefix of b to the last unsent segment, or to a new segment if the last is full.
// It returns the length of the prefix.
func (h *halfStream) queue(b []byte) int {
	if len(b) == 0 {
		return 0
	}
	n := h.from.host.net
	if h.unsent.len() > 0 {
		all := h.unsent.items()
		s := all[len(all)-1]
		if space := min(cap(s.data), h.segment) - len(s.data); s.kind == Segment && space > 0 {
			k := min(space, len(b))
			s.data = append(s.data, b[:k]...)
			s.size += k
			h.waiting += k
			return k
		}
	}
	k := min(len(b), h.segment)
	space := k
	if h.waiting > 0 {
		space = h.segment // more data is likely to follow before the segment is sent
	}
	h.unsent.push(&segment{stream: h, kind: Segment, data: append(n.buffers.get(space), b[:k]...), size: k})
	h.waiting += k
	return k
}

// control queues a segment without data.
func (h *halfStream) control(now time.Duration, k Kind) {
	h.unsent.push(&segment{stream: h, kind: k})
	h.trySend(now)
}

// CloseWrite closes the sending direction. The peer reads io.EOF after all written data.
func (c *conn) CloseWrite() error {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case c.closed:
		return c.opError("close", net.ErrClosed)
	case c.err != nil:
		return c.opError("close", c.err)
	}
	c.finish(n.now())
	return nil
}

func (c *conn) finish(now time.Duration) {
	if !c.out.finished {
		c.out.finished = true
		c.out.control(now, Ended)
		c.writable.broadcast()
	}
}

// Close closes both directions. Written data is still sent while the host is running. If there is
// unread data, Close instead sends a reset and discards the unsent data, as Linux does (RFC 2525,
// 2.17).
func (c *conn) Close() error {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.closed = true
	c.readable.broadcast()
	c.writable.broadcast()
	if c.err != nil {
		c.in.discard(&n.buffers)
		return nil
	}
	now := n.now()
	if c.in.unreadBytes > 0 {
		c.in.discard(&n.buffers)
		c.abort(net.ErrClosed)
		if p := c.out.dataPath.currentPath(now); p.ok {
			n.schedule(now+p.oneWay(), &reset{c.in.from})
		}
		return nil
	}
	if c.out.done {
		c.unregister()
	}
	c.finish(now)
	return nil
}

// SetReadDeadline makes reads fail after t. The zero time means no deadline.
func (c *conn) SetReadDeadline(t time.Time) error { return c.deadlines(&t, nil) }

// SetWriteDeadline makes writes fail after t. The zero time means no deadline.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.deadlines(nil, &t) }

// SetDeadline sets the read and write deadlines.
func (c *conn) SetDeadline(t time.Time) error { return c.deadlines(&t, &t) }

func (c *conn) deadlines(read, write *time.Time) error {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.closed {
		return c.opError("set", net.ErrClosed)
	}
	if read != nil {
		c.readDeadline = *read
		c.readable.broadcast()
	}
	if write != nil {
		c.writeDeadline = *write
		c.writable.broadcast()
	}
	return nil
}
