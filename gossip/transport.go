package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
)

const (
	packetBytes  = 4 << 10 // longer packets are truncated and fail decryption; members send at most 1,200 bytes
	packetQueue  = 256     // packets waiting for memberlist; more are dropped, as a full socket would
	streamQueue  = 16      // streams waiting for memberlist; more are closed
	maxStreams   = 64      // open inbound streams; more are closed
	streamBytes  = 1 << 20 // read from one stream: the state of 1,024 members is below 200 KB
	streamLife   = time.Minute
	maxReadPause = time.Second // maximum backoff after a socket error
)

// A transport implements memberlist's transport over the caller's sockets. Its memory use is
// bounded for any input.
type transport struct {
	// ctx ends dials when Run ends: memberlist's interface has no context.
	ctx     context.Context
	packets net.PacketConn
	streams net.Listener
	dial    func(ctx context.Context, addr string) (net.Conn, error)
	dialed  func(addr string, err error) // called with the result of each dial
	count   *counters
	muted   atomic.Bool // this node is relayed: nothing is received or dialed
	// requiredKey returns the only key that a sender may use, or nil; see Membership.RetireKeys.
	requiredKey func(net.Addr) []byte

	packetCh chan *memberlist.Packet // from readPackets; full: dropped
	streamCh chan net.Conn           // from acceptStreams; full: closed

	mu      sync.Mutex
	open    []*stream // oldest first
	inbound int       // number of inbound streams in open
	closed  bool
}

func newTransport(ctx context.Context, cfg *Config, count *counters, dialed func(string, error)) *transport {
	return &transport{
		ctx: ctx, packets: cfg.Packets, streams: cfg.Streams, dial: cfg.Dial, dialed: dialed, count: count,
		requiredKey: func(net.Addr) []byte { return nil },
		packetCh:    make(chan *memberlist.Packet, packetQueue),
		streamCh:    make(chan net.Conn, streamQueue),
	}
}

// PacketCh is part of memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packetCh }

// StreamCh is part of memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streamCh }

// WriteTo is part of memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := parseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	n, err := t.packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
	t.count.sentPackets.Add(1)
	t.count.sentBytes.Add(uint64(n))
	return time.Now(), err
}

// DialTimeout is part of memberlist.Transport. The timeout is capped at dialTimeout.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if t.muted.Load() {
		return nil, errRelayed
	}
	ctx, cancel := context.WithTimeout(t.ctx, min(timeout, dialTimeout))
	defer cancel()
	conn, err := t.dial(ctx, addr)
	t.dialed(addr, err)
	if err != nil {
		return nil, err
	}
	// memberlist writes the label before it sets a deadline of its own.
	if err := conn.SetDeadline(time.Now().Add(dialTimeout)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	s := t.track(conn, false)
	if s == nil {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return s, nil
}

// Shutdown closes every stream and both sockets, which ends readPackets and
// acceptStreams; it may be called twice.
func (t *transport) Shutdown() error {
	t.mu.Lock()
	first := !t.closed
	t.closed = true
	t.mu.Unlock()
	if !first {
		return nil
	}
	return ignoreClosed(t.packets.Close(), t.streams.Close(), t.closeStreams())
}

// closeStreams closes every stream.
func (t *transport) closeStreams() error {
	t.mu.Lock()
	open := slices.Clone(t.open)
	t.mu.Unlock()
	return ignoreClosed(lists.Map(open, (*stream).Close)...)
}

// ignoreClosed joins the errors other than net.ErrClosed.
func ignoreClosed(errs ...error) error {
	return errors.Join(lists.Filter(errs, func(err error) bool { return !errors.Is(err, net.ErrClosed) })...)
}

func (t *transport) isClosed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closed
}

// readPackets hands packets to memberlist until the socket closes.
func (t *transport) readPackets() error {
	buf := make([]byte, packetBytes)
	for failures := 0; ; {
		n, from, err := t.packets.ReadFrom(buf)
		if err != nil {
			if failures++; t.backoff(err, failures) {
				continue
			}
			return t.ended("packets", err)
		}
		failures = 0
		t.count.receivedPackets.Add(1)
		t.count.receivedBytes.Add(uint64(n))
		if n == 0 || t.muted.Load() {
			continue
		}
		if key := t.requiredKey(from); oldPadding(buf[:n]) || key != nil && !packetUses(key, buf[:n]) {
			t.count.packetsDropped.Add(1)
			continue
		}
		p := &memberlist.Packet{Buf: append([]byte(nil), buf[:n]...), From: from, Timestamp: time.Now()}
		select {
		case t.packetCh <- p:
		default:
			t.count.packetsDropped.Add(1)
		}
	}
}

// acceptStreams hands streams to memberlist until the listener closes.
func (t *transport) acceptStreams() error {
	for failures := 0; ; {
		conn, err := t.streams.Accept()
		if err != nil {
			if failures++; t.backoff(err, failures) {
				continue
			}
			return t.ended("streams", err)
		}
		failures = 0
		s := t.track(conn, true)
		if s == nil {
			t.count.streamsRefused.Add(1)
			_ = conn.Close() // nothing was written, so the error does not matter
			continue
		}
		s.key.required = t.requiredKey(conn.RemoteAddr())
		select {
		case t.streamCh <- s:
		default:
			t.count.streamsRefused.Add(1)
			_ = s.Close()
		}
	}
}

// backoff waits after a socket error and reports whether to retry.
func (t *transport) backoff(err error, failures int) bool {
	if t.isClosed() || errors.Is(err, net.ErrClosed) {
		return false
	}
	return async.Sleep(t.ctx, min(time.Millisecond<<min(failures, 10), maxReadPause))
}

// ended returns the error to report when a socket has been closed unexpectedly. The first argument
// names the socket. If the transport is shutting down, ended returns nil.
func (t *transport) ended(what string, err error) error {
	if t.isClosed() || t.ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("gossip: the socket for %s was closed unexpectedly: %w", what, err)
}

// track wraps conn in a stream with a limited size and lifetime. The argument theirs is true for an
// inbound connection. If the transport is closed, is muted or has too many inbound streams, track returns nil
// and the caller must close conn.
func (t *transport) track(conn net.Conn, theirs bool) *stream {
	s := &stream{Conn: conn, t: t, inbound: theirs}
	s.left.Store(streamBytes)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.muted.Load() || (theirs && t.inbound >= maxStreams) {
		return nil
	}
	if theirs {
		t.inbound++
	}
	t.open = append(t.open, s)
	// memberlist forgets to close a stream to which it cannot write its label.
	s.life = time.AfterFunc(streamLife, func() { _ = s.Close() })
	return s
}

func (t *transport) forget(s *stream) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.open, s)
	if i < 0 {
		return
	}
	t.open = slices.Delete(t.open, i, i+1)
	s.life.Stop()
	if s.inbound {
		t.inbound--
	}
}

// A stream is a bounded connection. It ends after streamBytes have been read, after streamLife, or
// when its transport shuts down.
type stream struct {
	net.Conn
	t       *transport
	inbound bool
	left    atomic.Int64
	head    streamHead
	key     streamKey
	life    *time.Timer // set under t.mu before the stream is handed out
}

var errTooMuch = errors.New("gossip: the peer's state exceeds the size limit")

// Read is part of net.Conn.
func (s *stream) Read(b []byte) (int, error) {
	left := s.left.Load()
	if left <= 0 {
		return 0, errTooMuch
	}
	n, err := s.Conn.Read(b[:min(int64(len(b)), left)])
	s.left.Add(-int64(n))
	s.t.count.receivedBytes.Add(uint64(n))
	if harm := errors.Join(s.head.read(b[:n]), s.key.read(b[:n])); harm != nil {
		return 0, harm
	}
	return n, err
}

// Write is part of net.Conn.
func (s *stream) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	s.t.count.sentBytes.Add(uint64(n))
	return n, err
}

// Close is part of net.Conn.
func (s *stream) Close() error {
	s.t.forget(s)
	return s.Conn.Close()
}

// parseAddrPort parses "ip:port" without a DNS lookup.
func parseAddrPort(addr string) (netip.AddrPort, error) {
	a, err := netip.ParseAddrPort(addr)
	if err != nil || a.Port() == 0 {
		return netip.AddrPort{}, fmt.Errorf("gossip: %q is not an IP address with a port", addr)
	}
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()), nil
}

// Stats holds the traffic and error counters since New.
type Stats struct {
	SentPackets, ReceivedPackets uint64
	SentBytes, ReceivedBytes     uint64 // packets and streams, without IP headers
	PacketsDropped               uint64 // the queue to memberlist was full, or the packet was refused
	StreamsRefused               uint64 // too many were open
	StrangersRefused             uint64 // alive messages of members not admitted
	BadMessages                  uint64 // messages that this build cannot parse
	EventsDropped                uint64 // member events, queries and conflicts dropped by a full queue
	LinesSuppressed              uint64 // rate-limited lines of memberlist's log
	JoinsTried, JoinsDone        uint64 // by the rejoin loop
	MetaUpdates                  uint64 // metadata broadcasts
	Alive                        int    // members alive or suspect, self included
	Health                       int    // memberlist's own health score; 0 is healthy
}

// counters holds the live values behind Stats.
type counters struct {
	sentPackets, receivedPackets atomic.Uint64
	sentBytes, receivedBytes     atomic.Uint64
	packetsDropped               atomic.Uint64
	streamsRefused               atomic.Uint64
	strangersRefused             atomic.Uint64
	badMessages                  atomic.Uint64
	eventsDropped                atomic.Uint64
	linesSuppressed              atomic.Uint64
	joinsTried, joinsDone        atomic.Uint64
	metaUpdates                  atomic.Uint64
}

func (c *counters) stats() Stats {
	return Stats{
		SentPackets: c.sentPackets.Load(), ReceivedPackets: c.receivedPackets.Load(),
		SentBytes: c.sentBytes.Load(), ReceivedBytes: c.receivedBytes.Load(),
		PacketsDropped: c.packetsDropped.Load(), StreamsRefused: c.streamsRefused.Load(),
		StrangersRefused: c.strangersRefused.Load(), BadMessages: c.badMessages.Load(),
		EventsDropped: c.eventsDropped.Load(), LinesSuppressed: c.linesSuppressed.Load(),
		JoinsTried: c.joinsTried.Load(), JoinsDone: c.joinsDone.Load(),
		MetaUpdates: c.metaUpdates.Load(),
	}
}
