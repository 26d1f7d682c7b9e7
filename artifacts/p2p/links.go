package p2p

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// A Link holds TCP's measurements of the path to a peer.
type Link = tcpinfo.Stats

const (
	// maxLinks limits the number of peers whose measurements are kept. At the limit, all are
	// discarded.
	maxLinks = 2048
	// linkPackets is about how many packets the loss estimate covers: links change as robots move.
	linkPackets = 20_000
)

// Link returns the measurements of all connections to peer, including closed ones. It reports
// false if there are none.
func (h *Host) Link(peer envelope.Key) (Link, bool) {
	for _, c := range h.connsTo(peer) {
		h.links.observe(c)
	}
	h.links.mu.Lock()
	defer h.links.mu.Unlock()
	l, ok := h.links.byPeer[peer]
	return l, ok
}

// Link returns the measurements of the stream's connection. It is zero if there are none.
func (s *Stream) Link() Link {
	if t := s.c.raw.tuner; t != nil {
		return t.stats()
	}
	return Link{}
}

// A linkTable aggregates connection statistics by peer. Its zero value is ready to use.
type linkTable struct {
	mu     sync.Mutex // also guards conn.observed
	byPeer map[envelope.Key]Link
}

// observe updates the link statistics for the peer of c. It adds the packets that c has counted
// since the last call, and stores the current round-trip times.
func (t *linkTable) observe(c *conn) {
	if c.raw.tuner == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := c.raw.tuner.stats()
	if now.RTT == 0 || now == c.observed {
		return
	}
	l, known := t.byPeer[c.key]
	if t.byPeer == nil || !known && len(t.byPeer) >= maxLinks {
		t.byPeer = map[envelope.Key]Link{}
	}
	for l.Packets > linkPackets {
		l.Packets, l.Retransmitted = l.Packets/2, l.Retransmitted/2
	}
	l.RTT, l.MinRTT = now.RTT, now.MinRTT
	l.Packets += max(0, now.Packets-c.observed.Packets) // the kernel's counters wrap
	l.Retransmitted += max(0, now.Retransmitted-c.observed.Retransmitted)
	t.byPeer[c.key], c.observed = l, now
}
