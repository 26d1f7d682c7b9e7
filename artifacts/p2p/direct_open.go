package p2p

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// directIdleTimeout is how long a direct connection may transfer nothing before it is closed. It
// has no muxer, and therefore no keep-alives.
const directIdleTimeout = 2 * keepAlive

// directShareDivisor limits the incoming direct connections of each member to 1/directShareDivisor
// of the capacity of the Host's connection table.
const directShareDivisor = 4

// errNoDirect means that the peer responded but declined a direct connection.
var errNoDirect = errors.New("no dedicated connection available")

// OpenDirect is like Open, but dials a dedicated connection for the stream. That costs a handshake
// and saves CPU time per byte, so it suits bulk transfers over fast links. If the peer is at its
// limit or does not support direct connections, the stream uses the shared connection, which is
// dialed if necessary. If the peer cannot be dialed, the stream uses an existing shared connection,
// or a relay.
//
// A direct stream differs from other streams:
//   - It fails with ErrReset after four minutes without traffic in either direction.
//   - Only a read or a write detects that the connection has ended.
//   - CloseWrite blocks like Write while the peer is not reading.
//   - After a write has failed, even with a timeout, all further writes fail.
func (h *Host) OpenDirect(ctx context.Context, peer envelope.Key, protocol string) (*Stream, error) {
	s, err := h.tryDirect(ctx, peer, protocol, []string{directALPN})
	return s, h.reportOpen(ctx, err, peer, protocol)
}

// OpenDirectOr opens a direct stream with one of two protocols. If the peer lists the preferred
// protocol in its Config.DirectProtocols, the stream uses that protocol. Otherwise OpenDirectOr
// behaves like OpenDirect with the fallback protocol. Stream.Protocol returns the protocol that was
// selected.
//
// The preferred protocol is selected during the TLS handshake, which saves a round trip. As a
// result, the call can succeed even if the peer is busy or does not admit this host. The peer then
// closes the stream.
func (h *Host) OpenDirectOr(ctx context.Context, peer envelope.Key, preferred, fallback string) (*Stream, error) {
	s, err := h.tryDirect(ctx, peer, fallback, []string{preferred, directALPN})
	return s, h.reportOpen(ctx, err, peer, fallback)
}

func (h *Host) tryDirect(ctx context.Context, peer envelope.Key, protocol string, alpn []string) (*Stream, error) {
	if err := h.ready(ctx, peer, protocol); err != nil {
		return nil, err
	}
	if h.directsFull() {
		return h.tryOpen(ctx, "", peer, protocol, nil)
	}
	within, hasRelays := ctx, len(h.relaysTo(peer)) > 0
	if hasRelays { // the dial will probably fail
		var cancel context.CancelFunc
		within, cancel = context.WithTimeout(ctx, h.cfg.DialTimeout/2)
		defer cancel()
	}
	c, err := h.dialDirect(within, peer, alpn)
	if err == nil {
		var s *Stream
		if s, err = h.openOn(ctx, c, protocol, nil); err == nil {
			return s, nil
		}
	}
	switch {
	case ctx.Err() != nil || errors.Is(err, ErrRefused) || errors.Is(err, ErrClosed):
		return nil, err
	case errors.Is(err, errNoDirect) || errors.Is(err, ErrBusy) || hasRelays:
		return h.tryOpen(ctx, "", peer, protocol, nil)
	}
	return h.openExisting(ctx, peer, protocol, err)
}

// openExisting opens a stream on an existing connection. It does not dial, because a dial has just
// failed with err. It returns err if there is no usable connection.
func (h *Host) openExisting(ctx context.Context, peer envelope.Key, protocol string, err error) (*Stream, error) {
	for range 2 { // a peer has at most two shared connections
		c := h.best(peer)
		if c == nil || ctx.Err() != nil {
			break
		}
		s, why := h.openOn(ctx, c, protocol, nil)
		if why == nil || !c.mux.IsClosed() {
			return s, why
		}
		h.drop(c)
	}
	return nil, err
}

func (h *Host) directsFull() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.directs) >= h.cfg.MaxPeers
}

// admitDirect adds c to the table of direct connections, or returns ErrBusy, ErrRefused or
// ErrClosed. The incoming connections of one member may occupy only a fixed fraction of the table.
// Connections that are still shutting down count towards that limit.
func (h *Host) admitDirect(c *conn) error {
	if !c.outbound && !h.cfg.Known(c.key) {
		if !h.strangerLimiter.Allow() {
			return fmt.Errorf("%w: too many connection attempts from non-members", ErrBusy)
		}
		return fmt.Errorf("%w: non-members cannot open dedicated connections", ErrRefused)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return ErrClosed
	}
	theirs := lists.Count(h.directs, func(o *conn) bool { return !o.outbound && o.key == c.key })
	if len(h.directs) >= h.cfg.MaxPeers || !c.outbound && theirs >= max(1, h.cfg.MaxPeers/directShareDivisor) {
		return fmt.Errorf("%w: %d dedicated connections are open, %d of them to this peer", ErrBusy, len(h.directs), theirs)
	}
	c.movedAt = time.Now()
	h.directs = append(h.directs, c)
	return nil
}

// silentDirects returns the direct connections that have had no traffic for directIdleTimeout.
// Writes count as traffic, even if the peer sends nothing. The caller holds h.mu.
func (h *Host) silentDirects(now time.Time) (old []*conn) {
	for _, c := range h.directs {
		if moved := c.raw.bytesRead.Load() + c.raw.sent.Load(); moved != c.movedBytes {
			c.movedBytes, c.movedAt = moved, now
		}
		if now.Sub(c.movedAt) >= directIdleTimeout {
			old = append(old, c)
		}
	}
	return old
}

const (
	// hedgedDials limits the parallel attempts to establish one direct connection.
	hedgedDials = 3
	// An attempt is late after dialRTTs round trips plus dialSlack. Without loss it takes two round
	// trips, but TCP waits a whole second before it retransmits a lost SYN.
	dialRTTs  = 3
	dialSlack = 100 * time.Millisecond
)

// hedgeDial is like dialOne, but dials a direct connection with hedged attempts. If there is no
// direct connection to the peer yet and the round-trip time is known, it starts another attempt in
// parallel whenever the previous attempt takes too long. It returns the result of the attempt that
// finishes first.
func (h *Host) hedgeDial(ctx context.Context, addr string, peer envelope.Key, alpn []string) (*conn, error) {
	link, measured := h.Link(peer)
	if !measured || slices.ContainsFunc(h.connsTo(peer), (*conn).isDirect) {
		return h.dialOne(ctx, addr, peer, alpn)
	}
	type result struct {
		c   *conn
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result, hedgedDials)
	late := time.NewTicker(dialRTTs*link.RTT + dialSlack)
	defer late.Stop()
	for started := 1; ; started++ {
		go func() {
			c, err := h.dialOne(ctx, addr, peer, alpn)
			results <- result{c, err}
		}()
		if started == hedgedDials {
			late.Stop()
		}
		select {
		case <-late.C:
		case first := <-results:
			cancel()
			for range started - 1 {
				if other := <-results; other.err == nil {
					other.c.close()
				}
			}
			return first.c, first.err
		}
	}
}
