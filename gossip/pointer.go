package gossip

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Pointer identifies an order by its position and its digest.
type Pointer struct {
	order.Pointer
	Digest manifest.Digest
}

// IsZero reports whether p is the zero Pointer.
func (p Pointer) IsZero() bool { return p == Pointer{} }

// A Heard is a received pointer and the member to pull its order from. From claims to hold the
// order, but neither field is authenticated.
type Heard struct {
	Pointer
	From member.Index
}

// announcements holds the pointer that this node has announced. For each other member, it also
// holds the latest pointer received, if that pointer is new to this node. It is safe for concurrent
// use.
//
// Received pointers are delivered round-robin by sender, so that one member cannot hide real orders
// by announcing false pointers with very high indexes. The sender whose last delivery is oldest
// goes next, and ties go to the newest pointer.
type announcements struct {
	repeat time.Duration // minimum interval between reads of a sender's unchanged pointer

	mu      sync.Mutex
	own     Pointer
	senders map[member.Index]*sender // bounded by the members in the table
}

type sender struct {
	pending Pointer // zero if there is nothing to read
	read    Pointer // the pointer that was read last
	at      time.Time
}

func newAnnouncements(repeat time.Duration) *announcements {
	return &announcements{repeat: repeat, senders: map[member.Index]*sender{}}
}

// announce sets this node's pointer if p is newer, and reports whether it was.
func (b *announcements) announce(p Pointer) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.own.Before(p.Pointer) {
		return false
	}
	b.own = p
	for _, s := range b.senders {
		if !b.isNew(s.pending) {
			s.pending = Pointer{}
		}
	}
	return true
}

// Retract clears this node's announced pointer, so that an older pointer can be announced.
func (m *Membership) Retract() {
	b := m.announcements
	b.mu.Lock()
	defer b.mu.Unlock()
	b.own = Pointer{}
}

func (b *announcements) announced() Pointer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.own
}

// isNew reports whether p is newer than this node's pointer, or is a different order at the same
// position, which indicates a fork. The caller must hold mu.
func (b *announcements) isNew(p Pointer) bool {
	return b.own.Before(p.Pointer) || (b.own.Pointer == p.Pointer && b.own.Digest != p.Digest)
}

// receive records another member's pointer and reports whether there is now a new pointer to
// deliver.
func (b *announcements) receive(h Heard, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if h.Pointer.IsZero() || !b.isNew(h.Pointer) {
		return false
	}
	s := b.senders[h.From]
	if s == nil {
		s = &sender{}
		b.senders[h.From] = s
	}
	if h.Pointer == s.pending || (h.Pointer == s.read && now.Sub(s.at) < b.repeat) {
		return false
	}
	if h.Before(s.pending.Pointer) { // packets were reordered
		return false
	}
	s.pending = h.Pointer
	return true
}

// next returns the pointer to deliver next, if any. The pointer stays pending until the read method
// is called.
func (b *announcements) next() (Heard, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var best *sender
	var out Heard
	for i, s := range b.senders {
		if s.pending.IsZero() {
			continue
		}
		if best == nil || s.before(best) || (!best.before(s) && i < out.From) {
			best, out = s, Heard{Pointer: s.pending, From: i}
		}
	}
	return out, best != nil
}

// before reports whether the pending pointer of s should be delivered before that of t.
func (s *sender) before(t *sender) bool {
	if !s.at.Equal(t.at) {
		return s.at.Before(t.at)
	}
	return t.pending.Before(s.pending.Pointer)
}

// read records that h was delivered.
func (b *announcements) read(h Heard, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := b.senders[h.From]; s != nil {
		s.read, s.at = h.Pointer, now
		if s.pending == h.Pointer {
			s.pending = Pointer{}
		}
	}
}

// drop forgets a sender that is not admitted any more.
func (b *announcements) drop(i member.Index) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.senders, i)
}

// forwardTo is the number of members to which a node immediately forwards a new pointer. The share
// s of a large swarm that is reached this way satisfies s = 1 - e^(-4s), which gives 98 %. Normal
// gossip reaches the remaining 2 %.
const forwardTo = 4

// forwards reports whether the network has capacity for the extra packets of forwardPointers. A
// shared radio does not.
func (p Profile) forwards() bool { return p == LAN || p == Local }

// forwardPointers sends each order pointer that this node announces to a few random members,
// without waiting for the next gossip interval. A member announces a pointer only after it has
// fetched the order, so waiting would add one gossip interval of delay per hop. The
// recipients stay the same while the membership does, so that their pulls reuse one connection.
func (m *Membership) forwardPointers(ctx context.Context, list *memberlist.Memberlist) error {
	seed := rand.Uint64()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.forward:
		}
		body := (&statement{heard: Heard{m.announcements.announced(), m.self()}}).encode(kindPointer)
		all, sent := m.table.all(), 0
		for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(all)) {
			to := all[i]
			if to.State != Alive || to.Index == m.self() {
				continue
			}
			if err := list.SendToAddress(memberlist.Address{Addr: to.Addr()}, body); err != nil {
				m.log.Debug("cannot forward the swarm state pointer", "member", to.Index, "err", err)
			}
			if sent++; sent == forwardTo {
				break
			}
		}
	}
}
