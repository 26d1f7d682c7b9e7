// Package stripe carries one ordered byte stream over several connections, called lanes.
//
// One TCP connection cannot fill a lossy link: a loss-based congestion control keeps its window at
// a few packets, and with any algorithm it idles during retransmission timeouts. A Conn starts with
// one lane and stays with it on a clean link. The accepting side sends the bulk of the data. It
// requests more lanes while it measures loss, has a backlog and sees no queueing delay (width.go),
// and the dialing side opens them.
//
// Each lane takes a segment when its socket is nearly drained, so faster lanes carry more. The
// segments of a lane that stalls are sent again on the others. If all lanes fall silent, the dialer
// opens a new one, which is not in TCP's exponential backoff when the link returns.
//
// The lanes must be authenticated and reliable. frame.go describes the wire format.
package stripe

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
)

const (
	// bulkWindow bounds the unacknowledged bytes from the accepting side, and so the memory for
	// reordering and resending them: 100 Mbit/s for a third of a second.
	bulkWindow = 4 << 20
	// requestWindow is the same bound for the dialing side.
	requestWindow = 256 << 10
	// maxUnsent is the backlog at which Write blocks.
	maxUnsent = 3 * maxBody
	// maxUnread is the backlog at which the lanes are no longer read, so that TCP slows the sender.
	maxUnread = 512 << 10
	// smallWrite is the largest write that is assumed to be a request or a header.
	smallWrite = 512
	// lingerTime bounds how long Close spends on handing the remaining data to the lanes.
	lingerTime = 5 * time.Second
)

// ErrProtocol is wrapped by errors about what the peer sent.
var ErrProtocol = errors.New("stripe: protocol violation")

// errSilent ends a stream whose peer responds neither on the existing lanes (connections) nor on
// newly dialed lanes.
var errSilent = errors.New("stripe: the peer does not respond")

// A Conn is one end of a striped stream, which is an ordered byte stream that is spread over
// several connections, called lanes. One goroutine may read while another writes.
type Conn struct {
	endpoint *Endpoint
	key      streamKey
	began    time.Time
	dial     DialFunc // nil on the accepting side

	ctx    context.Context // ends with the stream
	cancel context.CancelFunc

	lastBulk atomic.Int64 // when a large segment was last sent, or the stream began; Unix nanoseconds

	// Each channel has capacity 1. work wakes one of the lanes that can send a segment.
	readable, writable, work chan struct{}

	mu            sync.Mutex // guards the fields below and those of the lanes; not held over I/O
	lanes         []*lane
	out           sender
	in            receiver
	width         width
	redial        redialer
	path          path
	lastReceived  *lane         // carries the next acknowledgement
	ackPending    bool          // something has changed since the last acknowledgement
	ackWaited     bool          // ackPending was already set at the last tick
	ackedUpTo     int64         // the offset in the last acknowledgement
	resume        chan struct{} // closed when paused lanes may be read again; nil if none is paused
	timer         *time.Timer   // runs tick; nil while the stream is idle
	corked        bool
	closed        bool  // by Close or Reset
	closing       bool  // by Close: the lanes are to finish
	err           error // why the stream has ended; nil while it has a lane
	readDeadline  time.Time
	writeDeadline time.Time
}

func newConn(e *Endpoint, key streamKey, dial DialFunc) *Conn {
	c := &Conn{
		endpoint: e, key: key, dial: dial, began: time.Now(), width: width{want: 1},
		readable: make(chan struct{}, 1), writable: make(chan struct{}, 1), work: make(chan struct{}, 1),
		out: sender{window: bulkWindow}, in: receiver{window: requestWindow, end: -1},
	}
	if dial != nil {
		c.out.window, c.in.window = requestWindow, bulkWindow
	}
	c.lastBulk.Store(c.began.UnixNano())
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Read returns io.EOF after the peer's Close. Data that arrived before a failure is still returned.
func (c *Conn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case c.in.unread() > 0:
			n := c.in.read(b)
			if c.resume != nil && c.in.unread() < maxUnread/2 {
				close(c.resume)
				c.resume, c.redial.lastActivity = nil, time.Now()
			}
			return n, nil
		case c.in.complete():
			return 0, io.EOF
		case c.err != nil:
			return 0, c.err
		}
		if err := c.wait(c.readable, c.readDeadline); err != nil {
			return 0, err
		}
	}
}

// Write copies b into the send buffer. As with TCP, data written after the peer's Close is lost
// without an error. To detect that the peer has closed the stream, call Read.
func (c *Conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for done := 0; done < len(b); {
		switch {
		case c.closed:
			return done, net.ErrClosed
		case c.in.complete():
			return len(b), nil
		case c.err != nil:
			return done, c.err
		}
		n := c.out.write(b[done:])
		if done += n; done < len(b) || !c.corked || c.out.written-c.out.sent >= maxBody {
			async.Signal(c.work)
		}
		if n > 0 {
			continue
		}
		if err := c.wait(c.writable, c.writeDeadline); err != nil {
			return done, err
		}
	}
	return len(b), nil
}

// wait blocks until the wake channel is signalled or the deadline has passed. It releases c.mu
// while it blocks.
func (c *Conn) wait(wake <-chan struct{}, deadline time.Time) error {
	var expired <-chan time.Time
	if !deadline.IsZero() {
		left := time.Until(deadline)
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}
		t := time.NewTimer(left)
		defer t.Stop()
		expired = t.C
	}
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-wake:
	case <-expired:
	}
	return nil
}

// Cork buffers subsequent writes until Uncork is called or the buffered data fills a frame. It
// always returns true.
func (c *Conn) Cork() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.corked = true
	return true
}

// Uncork sends the buffered data.
func (c *Conn) Uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.corked = false
	c.offerWork()
	return nil
}

// offerWork wakes a lane if there is something to send. c.mu is held.
func (c *Conn) offerWork() {
	if c.out.hasWork() {
		async.Signal(c.work)
	}
}

// SetReadDeadline sets the deadline for reads. A zero t clears it.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	async.Signal(c.readable)
	return nil
}

// SetWriteDeadline sets the deadline for writes. A zero t clears it.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	async.Signal(c.writable)
	return nil
}

// Close returns immediately. In the background, the lanes send the remaining data and an end frame,
// and then close.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.markClosed() || c.err != nil {
		return nil
	}
	c.closing = true
	for _, l := range c.lanes {
		async.Signal(l.kick)
	}
	linger := time.AfterFunc(lingerTime, func() { c.fail(net.ErrClosed) })
	context.AfterFunc(c.ctx, func() { linger.Stop() })
	return nil
}

// Reset ends the stream at once, unless Close was called before.
func (c *Conn) Reset() error {
	c.mu.Lock()
	first := c.markClosed()
	c.mu.Unlock()
	if first {
		c.fail(net.ErrClosed)
	}
	return nil
}

// markClosed marks the stream as closed and reports whether it was still open. c.mu is held.
func (c *Conn) markClosed() bool {
	was := c.closed
	c.closed = true
	async.Signal(c.readable)
	async.Signal(c.writable)
	return !was
}

// fail ends the stream and resets its lanes.
func (c *Conn) fail(err error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	lanes := c.lanes
	c.err, c.lanes = err, nil
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	c.cancel()
	async.Signal(c.readable)
	async.Signal(c.writable)
	for _, l := range lanes {
		l.end()
	}
	c.endpoint.forget(c)
}
