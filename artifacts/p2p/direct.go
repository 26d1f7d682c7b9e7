package p2p

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-swarm/starling/artifacts/async"
)

const (
	// directALPN is the ALPN name of a connection without a muxer. A peer that does not support it
	// selects yamux.
	directALPN = "starling/direct/1"
	// lingerTime is how long a closing direct stream waits for pending writes, and then again for
	// the peer to close its side.
	lingerTime = 5 * time.Second
)

// The responses with which a host rejects the protocol that a peer proposes for a new stream.
const (
	refusedLine = "na" // defined by multistream-select
	busyLine    = "busy"
)

// errDirectDone is returned when a second stream is opened or accepted on a direct connection.
var errDirectDone = errors.New("the connection's only stream has ended")

// A direct is a TLS connection that carries a single stream without a muxer. It needs fewer copies
// and goroutine wake-ups, which saves a third of the CPU time. It implements network.MuxedConn.
type direct struct {
	conn    *tls.Conn
	raw     *meteredConn
	stream  chan struct{} // holds one token until the stream is opened or accepted
	inbound bool
	// protocol was selected during the handshake; empty if the stream negotiates it.
	protocol string

	closed chan struct{} // closed with the connection
	close  sync.Once     // guards closed

	// reading and writing are semaphores of capacity 1 that serialize reads and writes. crypto/tls
	// has its own mutexes, but virtual time does not advance while a goroutine waits for a mutex.
	reading, writing chan struct{}
	broken           error // the error that ended writing; guarded by writing
	corked           bool  // see Stream.Cork; guarded by writing

	ended chan struct{} // closed when the stream is closed locally

	mu            sync.Mutex // guards the fields below, and keeps the user from setting deadlines once ended is closed
	refusal       string     // the response that rejects the stream; immutable once ended is closed
	writeDeadline time.Time
}

func newDirect(c *tls.Conn, raw *meteredConn, inbound bool) *direct {
	d := &direct{
		conn: c, raw: raw, inbound: inbound, stream: make(chan struct{}, 1), closed: make(chan struct{}),
		reading: make(chan struct{}, 1), writing: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	if name := c.ConnectionState().NegotiatedProtocol; name != directALPN {
		d.protocol = name
	}
	d.stream <- struct{}{}
	raw.strictEOF = true
	return d
}

// Close implements network.MuxedConn.
func (d *direct) Close() error {
	d.close.Do(func() { close(d.closed) })
	return d.raw.Close()
}

// CloseWithError implements network.MuxedConn. If the peer has proposed a protocol and is still
// waiting for the response, CloseWithError sends the response "busy".
func (d *direct) CloseWithError(network.ConnErrorCode) error {
	d.finish(busyLine)
	d.linger()
	return nil
}

// IsClosed implements network.MuxedConn.
func (d *direct) IsClosed() bool { return async.IsClosed(d.closed) }

// As implements network.MuxedConn.
func (d *direct) As(any) bool { return false }

// OpenStream implements network.MuxedConn. It succeeds once, on the dialing side.
func (d *direct) OpenStream(context.Context) (network.MuxedStream, error) {
	select {
	case <-d.stream:
		return directStream{d}, nil
	default:
		return nil, errDirectDone
	}
}

// AcceptStream implements network.MuxedConn. On the accepting side, the first call returns the
// stream. Any other call waits until the stream has ended, shuts the connection down gracefully,
// and returns an error.
func (d *direct) AcceptStream() (network.MuxedStream, error) {
	if d.inbound {
		select {
		case <-d.stream:
			return directStream{d}, nil
		default:
		}
	}
	select {
	case <-d.ended:
		d.linger()
	case <-d.closed:
	}
	return nil, errDirectDone
}

// finish closes the stream locally without blocking. The method linger completes the shutdown
// later. If the string given as answer is not empty, it is sent to the peer to reject the stream.
func (d *direct) finish(answer string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if async.IsClosed(d.ended) {
		return
	}
	d.refusal, d.writeDeadline = answer, time.Now().Add(lingerTime)
	close(d.ended)
	// Unblock readers immediately, and writers after lingerTime. An error means that the connection
	// is already closed.
	_ = d.conn.SetReadDeadline(time.Unix(1, 0))
	_ = d.conn.SetWriteDeadline(d.writeDeadline)
}

// linger sends a TLS close_notify alert, waits for the peer's close_notify, and closes the
// connection. If the peer is still writing, closing earlier could discard data that the peer has
// not read yet.
func (d *direct) linger() {
	defer d.Close()
	if d.IsClosed() || d.sendClose() != nil {
		return
	}
	d.reading <- struct{}{}
	defer func() { <-d.reading }()
	d.raw.needed = 0 // wake up for the peer's close_notify, however short
	if err := d.conn.SetReadDeadline(time.Now().Add(lingerTime)); err != nil {
		return
	}
	_, _ = io.Copy(io.Discard, d.conn) // any error ends the wait
}

func (d *direct) sendClose() error {
	d.writing <- struct{}{}
	defer func() { <-d.writing }()
	if d.refusal != "" && d.protocol == "" {
		if _, err := d.write(lines(header, d.refusal)); err != nil {
			return err
		}
	}
	return d.endWrites()
}

// write writes b. After a partial write, all further writes fail, because the peer could not
// decrypt them. The caller holds the semaphore d.writing.
func (d *direct) write(b []byte) (n int, err error) {
	if d.broken != nil {
		return 0, d.broken
	}
	if d.corked {
		d.raw.cork()
		n, d.broken = d.conn.Write(b)
	} else {
		n, d.broken = secureConn{d.conn, d.raw}.Write(b)
	}
	return n, d.broken
}

// endWrites sends a TLS close_notify alert, at most once. If crypto/tls sent the alert directly, it
// would replace the write deadline with its own timeout of five seconds. endWrites therefore
// buffers the alert, restores the deadline, and then sends it. The caller holds the semaphore
// d.writing.
func (d *direct) endWrites() error {
	if d.broken != nil {
		return d.broken
	}
	d.raw.cork()
	err := d.conn.CloseWrite()
	d.mu.Lock()
	_ = d.conn.SetWriteDeadline(d.writeDeadline) // if the connection is closed, uncork reports it too
	d.mu.Unlock()
	d.broken = errors.Join(err, d.raw.uncork())
	return d.broken
}
