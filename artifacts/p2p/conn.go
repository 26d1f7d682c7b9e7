package p2p

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
)

func compareKeys(a, b envelope.Key) int { return bytes.Compare(a[:], b[:]) }

// A conn is one authenticated connection. The Host owns it while it is in Host.conns. Its serve
// method runs for as long as it is open.
type conn struct {
	host            *Host
	key             envelope.Key // the peer's authenticated key
	raw             *meteredConn
	mux             network.MuxedConn
	outbound        bool        // this host dialed
	since           time.Time   // when the handshake completed
	firstStreamPaid bool        // the connection's rate-limit token covers a stranger's first stream; owned by serve
	served          atomic.Bool // a member has opened a stream on it; see formerMembers
	observed        Link        // the statistics already added to host.links

	// Guarded by host.mu.
	open         int       // streams in both directions
	lastUse      time.Time // when open became zero
	strangerConn bool      // counted in host.strangerConns
	movedBytes   int64     // direct connections only: bytes read and written at the last check
	movedAt      time.Time // when movedBytes last increased
}

// isDirect reports whether the connection carries one stream only.
func (c *conn) isDirect() bool {
	_, ok := c.mux.(*direct)
	return ok
}

// close closes the connection and its streams. It closes the raw connection before the muxer, so
// that the muxer's shutdown cannot block on a dead link.
func (c *conn) close() {
	if d, ok := c.mux.(*direct); ok { // first, or a handler whose read fails could still close it cleanly
		d.Close()
	}
	c.raw.Close()
	c.mux.Close()
	c.host.links.observe(c)
}

// refuse closes the connection. It spends up to a second on notifying the peer that a resource
// limit was reached.
func (c *conn) refuse(ctx context.Context) {
	const moment = time.Second
	ctx, cancel := context.WithTimeout(ctx, moment)
	defer cancel()
	defer context.AfterFunc(ctx, func() { c.raw.Close() })()
	_ = c.mux.CloseWithError(network.ConnResourceLimitExceeded)
	c.close()
}

// preferred reports whether c is the connection to use when both sides have dialed at the same
// time. Both sides choose the same connection, and the other one becomes idle.
func (c *conn) preferred() bool {
	return c.outbound == (compareKeys(c.host.key, c.key) < 0)
}

// serve accepts streams until the connection ends.
func (c *conn) serve(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer c.host.drop(c)
	c.host.cfg.Log.Debug("connected", "peer", c.key.Short(), "addr", c.raw.RemoteAddr(), "outbound", c.outbound)
	for {
		s, err := c.mux.AcceptStream()
		if err != nil {
			c.host.cfg.Log.Debug("disconnected", "peer", c.key.Short(), "err", err)
			return
		}
		c.incoming(ctx, s)
	}
}

// incoming starts a handler for the incoming stream s. If a limit is exceeded, it instead resets s
// with an error code that gives the reason.
func (c *conn) incoming(ctx context.Context, s network.MuxedStream) {
	known := c.host.cfg.Known(c.key)
	// A stranger's first stream needs no token of its own. If it did, and three times more
	// strangers arrived than the rate allows, one in nine would get through instead of one in
	// three. All the others would retry.
	if !known && !c.firstStreamPaid && !c.host.strangerLimiter.Allow() {
		c.host.cfg.Refused(c.key, remoteHost(c.raw), "non-members are opening streams too fast")
		_ = s.ResetWithError(network.StreamRateLimited)
		return
	}
	c.firstStreamPaid = false
	if !c.host.reserve(c, known) {
		c.host.cfg.Refused(c.key, remoteHost(c.raw), "too many streams")
		_ = s.ResetWithError(network.StreamResourceLimitExceeded)
		return
	}
	if known {
		c.served.Store(true)
	}
	st := &Stream{c: c, s: s, countedIn: &c.host.inbound}
	if !c.host.spawn(func() { st.serve(ctx) }) {
		_ = st.Reset()
	}
}

// closeIfSilent watches c until ctx ends. If c receives nothing for a whole period, it closes c.
// Use closeIfSilent only while a response is expected.
func (c *conn) closeIfSilent(ctx context.Context, period time.Duration) {
	heard := c.raw.received()
	for range async.Ticks(ctx, period) {
		now := c.raw.received()
		if now == heard {
			c.host.cfg.Log.Debug("connection closed: the peer is not responding", "peer", c.key.Short())
			c.host.drop(c)
			return
		}
		heard = now
	}
}
