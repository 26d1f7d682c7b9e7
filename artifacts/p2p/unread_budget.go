package p2p

import (
	"errors"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// strangerBytes limits the unread data on one connection of a stranger. Each stream reserves
	// 256 KiB before it is accepted, and a stranger may open more streams than are admitted.
	strangerBytes = 4 * MaxStrangerStreams * (256 << 10)
	// strangersBytes limits the unread data of all strangers together.
	strangersBytes = MaxStrangers * strangerBytes / 4
)

// errUnread ends a connection on which a peer that is not a member opens streams faster than it
// reads the responses.
var errUnread = errors.New("p2p: a non-member exceeded its limit of open streams")

// An unreadBudget tracks the memory reserved for unread data from strangers, which are peers that
// are not members of the swarm. Its zero value is ready to use, and it is safe for concurrent use.
type unreadBudget struct {
	mu   sync.Mutex
	used int // bytes
}

// A connBudget is one incoming connection's share of an unreadBudget. It implements only BeginSpan,
// the only method of network.PeerScope that the muxer calls.
type connBudget struct {
	network.PeerScope
	budget  *unreadBudget
	member  func() bool
	refused func()
	held    int // bytes; guarded by budget.mu
}

// BeginSpan returns the budget for a new stream.
func (a *connBudget) BeginSpan() (network.ResourceScopeSpan, error) { return &streamBudget{of: a}, nil }

// allow returns the budget for an incoming connection from the peer with the given key.
func (h *Host) allow(key envelope.Key, raw net.Conn) network.PeerScope {
	return &connBudget{
		budget: &h.unread,
		member: func() bool { return h.cfg.Known(key) },
		refused: func() {
			h.cfg.Refused(key, remoteHost(raw), "pending streams use too much memory")
		},
	}
}

// A streamBudget tracks the memory reserved for one stream's unread data. It implements only the
// methods that the muxer calls: ReserveMemory, ReleaseMemory and Done.
type streamBudget struct {
	network.ResourceScopeSpan
	of   *connBudget
	held int // bytes; guarded by of.budget.mu
}

// ReserveMemory reserves size bytes for the stream's unread data. It fails if the peer is not a
// member and would exceed the limits for non-members. It always succeeds for members.
func (w *streamBudget) ReserveMemory(size int, _ uint8) error {
	if w.of.member() {
		return nil
	}
	if !w.take(size) {
		w.of.refused()
		return errUnread
	}
	return nil
}

func (w *streamBudget) take(size int) bool {
	s := w.of.budget
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.of.held+size > strangerBytes || s.used+size > strangersBytes {
		return false
	}
	w.held += size
	w.of.held += size
	s.used += size
	return true
}

// ReleaseMemory returns size bytes to the budget, but never more than the stream has been charged.
// size can exceed the charged amount if the peer became a member while the stream was open, because
// a member's reservations are not charged.
func (w *streamBudget) ReleaseMemory(size int) {
	s := w.of.budget
	s.mu.Lock()
	defer s.mu.Unlock()
	size = min(size, w.held)
	w.held -= size
	w.of.held -= size
	s.used -= size
}

// Done releases all memory of the stream.
func (w *streamBudget) Done() { w.ReleaseMemory(strangerBytes) }
