package p2p

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
)

// simultaneous reports whether two connections to the same peer may result from both sides dialing
// at the same time. o is the older connection and c is the newer one. If the result is false, o is
// known to be dead, because a host does not dial while it has a working connection.
func simultaneous(o, c *conn) bool {
	return o.outbound != c.outbound && c.since.Sub(o.since) < 2*c.host.cfg.DialTimeout
}

// register adds c to the table and closes the connections that c replaces. It returns ErrBusy or
// ErrClosed if c cannot be added. The caller must then close c.
func (h *Host) register(c *conn) error {
	if c.key == h.key {
		return fmt.Errorf("%w: the peer has this node's own key (cloned SD card or disk?)", ErrUnreachable)
	}
	if c.isDirect() {
		return h.admitDirect(c)
	}
	stranger := !c.outbound && !h.cfg.Known(c.key)
	if stranger && !h.strangerLimiter.Allow() {
		return fmt.Errorf("%w: too many connection attempts from non-members", ErrBusy)
	}
	c.firstStreamPaid = stranger
	h.mu.Lock()
	closes, err := h.registerLocked(c, stranger)
	h.mu.Unlock()
	for _, o := range closes {
		h.cfg.Log.Debug("connection replaced", "peer", o.key.Short())
		o.close()
	}
	return err
}

// registerLocked does the part of register that needs h.mu. It returns the connections that the
// caller must close.
func (h *Host) registerLocked(c *conn, stranger bool) (closes []*conn, err error) {
	if h.ended {
		return nil, ErrClosed
	}
	for _, o := range slices.Clone(h.conns[c.key]) {
		if !simultaneous(o, c) {
			h.unregister(o)
			closes = append(closes, o)
		}
	}
	crowded := stranger && h.strangerConns >= MaxStrangers
	if crowded || len(h.conns[c.key]) == 0 && len(h.conns) >= h.cfg.MaxPeers {
		idle := h.longestIdle(crowded)
		if idle == nil {
			return closes, fmt.Errorf("%w: %d peers are connected, %d of them non-members, and none is idle", ErrBusy, len(h.conns), h.strangerConns)
		}
		h.unregister(idle)
		closes = append(closes, idle)
	}
	if stranger {
		c.strangerConn = true
		h.strangerConns++
	}
	c.lastUse = time.Now()
	h.conns[c.key] = append(h.conns[c.key], c)
	h.registered.Wake()
	return closes, nil
}

// longestIdle returns the connection that has been without streams for the longest time, or nil. It
// considers only peers with a single connection. If strangersOnly is set, it considers only peers
// that are not members of the swarm. Ties are broken by key.
func (h *Host) longestIdle(strangersOnly bool) (idle *conn) {
	for _, cs := range h.conns {
		c := cs[0]
		if len(cs) > 1 || c.open > 0 || strangersOnly && !c.strangerConn {
			continue
		}
		if idle == nil || c.lastUse.Before(idle.lastUse) || c.lastUse.Equal(idle.lastUse) && compareKeys(c.key, idle.key) < 0 {
			idle = c
		}
	}
	return idle
}

// unregister removes c from the table if it is there. host.mu is held.
func (h *Host) unregister(c *conn) {
	h.directs = slices.DeleteFunc(h.directs, func(d *conn) bool { return d == c })
	cs := h.conns[c.key]
	i := slices.Index(cs, c)
	if i < 0 {
		return
	}
	if c.strangerConn {
		c.strangerConn = false
		h.strangerConns--
	}
	if len(cs) == 1 {
		delete(h.conns, c.key)
		return
	}
	h.conns[c.key] = slices.Delete(slices.Clone(cs), i, i+1)
}

// drop removes c and closes it.
func (h *Host) drop(c *conn) {
	h.mu.Lock()
	h.unregister(c)
	h.mu.Unlock()
	c.close()
}

// best returns the connection to use for a new stream to peer, or nil if there is none.
func (h *Host) best(peer envelope.Key) (best *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.conns[peer] {
		if best == nil || best.isRelayed() && !c.isRelayed() || best.isRelayed() == c.isRelayed() && c.preferred() {
			best = c
		}
	}
	return best
}

// reserve counts a new incoming stream on c. It returns false if the peer has reached its stream
// limit. The parameter known is true if the peer is a member of the swarm. If the peer's membership
// has changed, reserve also updates the count of connected non-members (strangers).
func (h *Host) reserve(c *conn, known bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	limit := h.cfg.MaxStreamsPerPeer
	if !known {
		limit = min(limit, MaxStrangerStreams)
	}
	if stranger := !known && !c.outbound; stranger != c.strangerConn && slices.Contains(h.conns[c.key], c) {
		c.strangerConn = stranger
		if stranger {
			h.strangerConns++
		} else {
			h.strangerConns--
		}
	}
	if h.inbound[c.key] >= limit {
		return false
	}
	h.inbound[c.key]++
	c.open++
	return true
}

// release records that a stream has ended.
func (h *Host) release(s *Stream) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.c.open--; s.c.open == 0 {
		s.c.lastUse = time.Now()
	}
	s.uncount()
}

// uncount removes an incoming stream from its peer's count. The caller holds Host.mu.
func (s *Stream) uncount() {
	if s.countedIn == nil {
		return
	}
	counts := *s.countedIn
	if counts[s.c.key]--; counts[s.c.key] == 0 {
		delete(counts, s.c.key)
	}
	s.countedIn = nil
}

// sweep periodically closes idle connections, connections of non-members that are older than
// StrangerAge, and connections of former members.
func (h *Host) sweep(ctx context.Context) {
	for range async.Ticks(ctx, sweepInterval) {
		for _, c := range h.expired(time.Now()) {
			h.cfg.Log.Debug("connection closed: idle, or a non-member reached its time limit", "peer", c.key.Short())
			c.close()
		}
		for _, c := range h.formerMembers() {
			h.cfg.Log.Debug("connection closed: the peer is no longer a member", "peer", c.key.Short())
			h.drop(c)
		}
	}
}

// expired removes and returns the connections that are idle or too old at the time now.
func (h *Host) expired(now time.Time) (old []*conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, cs := range h.conns {
		for _, c := range cs {
			if c.open == 0 && now.Sub(c.lastUse) >= h.cfg.IdleTimeout || c.strangerConn && now.Sub(c.since) >= StrangerAge {
				old = append(old, c)
			}
		}
	}
	old = append(old, h.silentDirects(now)...)
	slices.SortStableFunc(old, func(a, b *conn) int { return compareKeys(a.key, b.key) })
	for _, c := range old {
		h.unregister(c)
	}
	return old
}

// formerMembers returns the connections of peers that opened streams as members and are no longer
// members. These connections must be found separately, because Config.Admit is checked only when a
// stream opens, and a stream may last for hours.
func (h *Host) formerMembers() []*conn {
	return slices.DeleteFunc(h.allConns(), func(c *conn) bool { return !c.served.Load() || h.cfg.Known(c.key) })
}
