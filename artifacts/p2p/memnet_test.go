package p2p

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A memNet is a network of channels and timers for tests in virtual time. Written data arrives
// after latency. The reader does the waiting, because a writer may hold a contended mutex, and
// virtual time does not advance while a goroutine waits for a mutex.
type memNet struct {
	latency time.Duration
	depth   int // writes in flight in each direction
	mu      sync.Mutex
	at      map[string]*memListener
	ends    []*memConn // all connection ends created so far
}

func newMemNet() *memNet {
	return &memNet{latency: 20 * time.Millisecond, depth: 64, at: map[string]*memListener{}}
}

type memListener struct {
	net    *memNet
	addr   *net.TCPAddr
	queue  chan net.Conn // from dialers to Accept; unbuffered
	closed chan struct{}
	once   sync.Once
}

func (n *memNet) listen(addr string) *memListener {
	tcp, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		panic(err)
	}
	l := &memListener{net: n, addr: tcp, queue: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.at[addr] = l
	return l
}

func (l *memListener) Addr() net.Addr { return l.addr }

func (l *memListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *memListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (n *memNet) dial(ctx context.Context, addr string) (net.Conn, error) {
	n.mu.Lock()
	l := n.at[addr]
	n.mu.Unlock()
	if l == nil {
		<-ctx.Done() // no host responds at this address
		return nil, ctx.Err()
	}
	there, here := make(chan memWrite, n.depth), make(chan memWrite, n.depth)
	a := &memConn{in: here, out: there, closed: make(chan struct{}), local: &net.TCPAddr{IP: net.IPv4(10, 9, 9, 9), Port: 1}, remote: l.addr}
	b := &memConn{in: there, out: here, closed: make(chan struct{}), local: l.addr, remote: a.local}
	a.other, b.other = b, a
	for _, c := range []*memConn{a, b} {
		c.rd, c.wr, c.told = newAlarm(), newAlarm(), make(chan struct{})
		c.latency.Store(int64(n.latency))
	}
	select {
	case l.queue <- b:
	case <-l.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ends = append(n.ends, a, b)
	return a, nil
}

// cut makes all existing connections silently drop writes and closes.
func (n *memNet) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.ends {
		c.dead.Store(true)
	}
}

// A memWrite is the data of one Write.
type memWrite struct {
	data []byte
	at   time.Time // when it arrives
}

type memConn struct {
	latency       atomic.Int64  // in nanoseconds
	in, out       chan memWrite // a full channel blocks the writer
	rest          memWrite      // unread part of the current write
	closed        chan struct{} // closed by Close
	told          chan struct{} // closed by Close unless dead, to notify the other end
	once          sync.Once
	other         *memConn
	dead          atomic.Bool
	rd, wr        *alarm
	local, remote net.Addr
}

func (c *memConn) Read(b []byte) (int, error) {
	if len(c.rest.data) == 0 {
		if err := c.next(); err != nil {
			return 0, err
		}
	}
	if d := time.Until(c.rest.at); d > 0 {
		select {
		case <-time.After(d):
		case <-c.closed:
			return 0, net.ErrClosed
		case <-c.rd.wait():
			return 0, os.ErrDeadlineExceeded
		}
	}
	n := copy(b, c.rest.data)
	c.rest.data = c.rest.data[n:]
	return n, nil
}

// next waits for the next write.
func (c *memConn) next() error {
	select {
	case c.rest = <-c.in:
		return nil
	default:
	}
	select {
	case c.rest = <-c.in:
	case <-c.closed:
		return net.ErrClosed
	case <-c.other.told:
		select {
		case c.rest = <-c.in:
		default:
			return io.EOF
		}
	case <-c.rd.wait():
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (c *memConn) Write(b []byte) (int, error) {
	if c.dead.Load() {
		return len(b), nil
	}
	select {
	case c.out <- memWrite{append([]byte(nil), b...), time.Now().Add(time.Duration(c.latency.Load()))}:
		return len(b), nil
	case <-c.closed:
		return 0, net.ErrClosed
	case <-c.other.told:
		return 0, errors.New("connection reset")
	case <-c.wr.wait():
		return 0, os.ErrDeadlineExceeded
	}
}

func (c *memConn) Close() error {
	c.once.Do(func() {
		close(c.closed)
		if !c.dead.Load() {
			close(c.told)
		}
	})
	return nil
}

func (c *memConn) LocalAddr() net.Addr  { return c.local }
func (c *memConn) RemoteAddr() net.Addr { return c.remote }
func (c *memConn) SetDeadline(t time.Time) error {
	c.rd.set(t)
	c.wr.set(t)
	return nil
}
func (c *memConn) SetReadDeadline(t time.Time) error  { c.rd.set(t); return nil }
func (c *memConn) SetWriteDeadline(t time.Time) error { c.wr.set(t); return nil }

// An alarm is an adjustable deadline that closes a channel when it expires.
type alarm struct {
	mu    sync.Mutex
	timer *time.Timer
	rang  chan struct{}
}

func newAlarm() *alarm { return &alarm{rang: make(chan struct{})} }

func (a *alarm) wait() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rang
}

func (a *alarm) set(t time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.timer != nil && !a.timer.Stop() {
		a.rang = make(chan struct{})
	}
	a.timer = nil
	if t.IsZero() {
		return
	}
	rang := a.rang
	a.timer = time.AfterFunc(time.Until(t), func() { close(rang) })
}
