package p2p

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// A dial is one attempt to connect to a peer. Concurrent callers share its result.
type dial struct {
	done chan struct{} // closed by the dialing goroutine after it sets c and err
	at   string        // the addr argument of connect
	c    *conn
	err  error
}

// Open opens a stream to peer for protocol. It uses an existing connection, or dials the addresses
// from Config.Resolve and then the relays from Config.Relay. ctx applies only to opening the stream. Errors wrap ErrNoAddress,
// ErrUnreachable (possibly with ErrWrongKey), ErrRefused, ErrBusy, ErrClosed or ctx's error.
func (h *Host) Open(ctx context.Context, peer envelope.Key, protocol string) (*Stream, error) {
	return h.openAt(ctx, "", peer, protocol)
}

// OpenAt is like Open, but dials the given address, for instance from an invite. The peer must
// still authenticate with its key. An existing connection to the peer is reused, whatever its
// address.
func (h *Host) OpenAt(ctx context.Context, addr string, peer envelope.Key, protocol string) (*Stream, error) {
	if addr == "" {
		return nil, fmt.Errorf("open %s to %s: %w", protocol, peer.Short(), ErrNoAddress)
	}
	return h.openAt(ctx, addr, peer, protocol)
}

func (h *Host) openAt(ctx context.Context, addr string, peer envelope.Key, protocol string) (*Stream, error) {
	s, err := h.tryOpen(ctx, addr, peer, protocol, nil)
	return s, h.reportOpen(ctx, err, peer, protocol)
}

// reportOpen wraps an error from opening a stream with context for the caller. It returns nil if
// err is nil.
func (h *Host) reportOpen(ctx context.Context, err error, peer envelope.Key, protocol string) error {
	if err == nil {
		return nil
	}
	if h.isEnded() && !errors.Is(err, ErrClosed) {
		err = fmt.Errorf("%w: %w", ErrClosed, err)
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", err, cause)
	}
	return fmt.Errorf("open %s to %s: %w", protocol, peer.Short(), err)
}

// tryOpen opens a stream. If an existing connection turns out to be dead, it retries on a new
// connection. early holds optional data to send together with the protocol proposal; see
// Stream.propose.
func (h *Host) tryOpen(ctx context.Context, addr string, peer envelope.Key, protocol string, early []byte) (*Stream, error) {
	if err := h.ready(ctx, peer, protocol); err != nil {
		return nil, err
	}
	const attempts = 3 // at most two existing connections, then a new one
	for attempt := 1; ; attempt++ {
		c, fresh, err := h.connect(ctx, addr, peer)
		if err != nil {
			return nil, err
		}
		s, err := h.openOn(ctx, c, protocol, early)
		if err == nil || fresh || attempt == attempts || !c.mux.IsClosed() || ctx.Err() != nil {
			return s, err
		}
		h.drop(c)
	}
}

// ready validates peer and protocol, and waits until Run has started.
func (h *Host) ready(ctx context.Context, peer envelope.Key, protocol string) error {
	switch {
	case peer == h.key:
		return fmt.Errorf("%w: the peer is this node itself", ErrUnreachable)
	case protocol == "" || len(protocol) > maxProtocol:
		return fmt.Errorf("%w: a protocol name of %d bytes, the limit is %d", ErrRefused, len(protocol), maxProtocol)
	}
	select {
	case <-h.running:
		return nil
	case <-h.closing:
		return ErrClosed
	case <-ctx.Done():
		return fmt.Errorf("%w: the host is not running", ErrUnreachable)
	}
}

// openOn opens a stream on the connection c. If no data arrives on c for DialTimeout, openOn closes
// c. It keeps waiting if the link is slow but still delivers data.
func (h *Host) openOn(ctx context.Context, c *conn, protocol string, early []byte) (*Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	h.mu.Lock()
	c.open++
	h.mu.Unlock()
	h.spawn(func() { c.closeIfSilent(ctx, h.cfg.DialTimeout) })
	ms, err := c.mux.OpenStream(ctx)
	if err != nil {
		h.release(&Stream{c: c})
		return nil, openError(err)
	}
	s := &Stream{c: c, s: ms}
	stop := context.AfterFunc(ctx, func() { _ = ms.Reset() })
	err = s.propose(protocol, early)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Reset()
		return nil, openError(err)
	}
	return s, nil
}

// openError converts an error from opening a stream to one of this package's errors.
func openError(err error) error {
	var stream *network.StreamError
	var conn *network.ConnError
	switch {
	case errors.Is(err, ErrRefused) || errors.Is(err, ErrBusy) || errors.Is(err, ErrReset):
		return err
	case errors.As(err, &stream) && stream.Remote:
		switch stream.ErrorCode {
		case network.StreamGated, network.StreamProtocolNegotiationFailed:
			return fmt.Errorf("%w: protocol unknown or not permitted for this node", ErrRefused)
		default:
			return fmt.Errorf("%w: the peer is not accepting streams", ErrBusy)
		}
	case errors.As(err, &conn) && conn.Remote && conn.ErrorCode == network.ConnResourceLimitExceeded:
		return fmt.Errorf("%w: the peer is not accepting connections", ErrBusy)
	}
	return fmt.Errorf("%w: %v", ErrUnreachable, err)
}

// connect returns a connection to peer and reports whether it was newly dialed. It dials addr, or
// the addresses from Config.Resolve if addr is empty. Only one caller dials a given peer at a time,
// and the others wait for the result.
func (h *Host) connect(ctx context.Context, addr string, peer envelope.Key) (c *conn, fresh bool, err error) {
	for {
		if c := h.best(peer); c != nil {
			return c, false, nil
		}
		h.mu.Lock()
		d := h.dials[peer]
		mine := d == nil
		if mine {
			d = &dial{done: make(chan struct{}), at: addr}
			h.dials[peer] = d
		}
		h.mu.Unlock()
		if mine {
			d.c, d.err = h.dialPeer(ctx, addr, peer)
			h.mu.Lock()
			delete(h.dials, peer)
			h.mu.Unlock()
			close(d.done)
		}
		select {
		case <-d.done:
		case <-ctx.Done():
			return nil, false, fmt.Errorf("%w: another dial is still in progress", ErrUnreachable)
		}
		if d.err == nil {
			return d.c, true, nil
		}
		if c := h.best(peer); c != nil { // the peer has connected to this host in the meantime
			return c, false, nil
		}
		if mine || ctx.Err() != nil || d.at == addr && !errors.Is(d.err, errDialCanceled) {
			return nil, false, d.err
		}
	}
}

// errDialCanceled marks a dial whose caller gave up before the outcome was known.
var errDialCanceled = errors.New("cancelled by the caller")

// dialPeer opens and registers a shared connection. It dials addr, or if that is empty, the peer's
// addresses and then its relays.
func (h *Host) dialPeer(ctx context.Context, addr string, peer envelope.Key) (*conn, error) {
	if addr != "" {
		return h.dialAt(ctx, addr, peer)
	}
	routes := h.directRoutes(peer)
	if relays := h.relaysTo(peer); len(relays) > 0 {
		routes = append(routes, h.routeThrough(relays, peer))
	}
	return h.dialShared(ctx, peer, routes)
}

func (h *Host) directRoutes(peer envelope.Key) []route {
	return lists.Map(h.addresses(peer), h.routeTo)
}

func (h *Host) dialShared(ctx context.Context, peer envelope.Key, routes []route) (*conn, error) {
	if len(routes) == 0 {
		return nil, ErrNoAddress
	}
	ctx, life, cancel := h.whileRunning(ctx)
	defer cancel()
	return h.race(ctx, life, peer, routes)
}

// dialDirect tries the peer's addresses in order, and registers a connection without a multiplexer. alpn
// lists the protocol names to offer; see security.upgrade.
func (h *Host) dialDirect(ctx context.Context, peer envelope.Key, alpn []string) (*conn, error) {
	addrs := h.addresses(peer)
	if len(addrs) == 0 {
		return nil, ErrNoAddress
	}
	ctx, life, cancel := h.whileRunning(ctx)
	defer cancel()
	var errs []error
	for _, a := range addrs {
		c, err := h.hedgeDial(ctx, a, peer, alpn)
		if err == nil {
			return c, h.adopt(life, c, a)
		}
		if errs = append(errs, fmt.Errorf("%s: %w", a, err)); ctx.Err() != nil {
			break
		}
	}
	return nil, dialFailed(ctx, errs)
}

// whileRunning returns a child of ctx that also ends with Run, and the context of Run.
func (h *Host) whileRunning(ctx context.Context) (child, life context.Context, cancel func()) {
	h.mu.Lock()
	life = h.runCtx
	h.mu.Unlock()
	child, end := context.WithCancel(ctx)
	stop := context.AfterFunc(life, end)
	return child, life, func() { stop(); end() }
}

// addresses returns the result of Config.Resolve, with the address that last worked moved to the
// front.
func (h *Host) addresses(peer envelope.Key) []string {
	addrs := slices.Clone(h.cfg.Resolve(peer))
	h.mu.Lock()
	good := h.lastGood[peer]
	h.mu.Unlock()
	if i := slices.Index(addrs, good); i > 0 {
		addrs = slices.Insert(slices.Delete(addrs, i, i+1), 0, good)
	}
	return addrs[:min(len(addrs), maxAddrs)]
}

// dialOne connects to one address and authenticates the peer.
func (h *Host) dialOne(ctx context.Context, addr string, peer envelope.Key, direct []string) (*conn, error) {
	raw, err := h.dialRaw(ctx, addr)
	if err != nil {
		return nil, err
	}
	return h.authenticate(ctx, raw, peer, direct)
}

// authenticate runs the handshake on a dialed connection, and closes the connection if that fails.
func (h *Host) authenticate(ctx context.Context, raw net.Conn, peer envelope.Key, direct []string) (*conn, error) {
	p := h.wrap(raw)
	mux, key, err := h.sec.upgrade(ctx, p, &peer, direct)
	if direct != nil && declined(err) {
		return nil, fmt.Errorf("%w: %w", errNoDirect, err)
	}
	if err != nil {
		return nil, err
	}
	return &conn{host: h, key: key, raw: p, mux: mux, outbound: true, since: time.Now()}, nil
}

// adopt registers a connection that was dialed at addr, or through a relay if addr is empty, and
// starts to serve it.
func (h *Host) adopt(life context.Context, c *conn, addr string) error {
	if err := h.register(c); err != nil {
		c.close()
		return err
	}
	if !h.spawn(func() { c.serve(life) }) {
		h.drop(c)
		return ErrClosed
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.lastGood) >= h.cfg.MaxPeers {
		clear(h.lastGood)
	}
	if addr != "" {
		h.lastGood[c.key] = addr
	}
	return nil
}
