package rpc

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// maxTickets bounds the valid tickets. The oldest is dropped.
const maxTickets = 64

// LateOrTwice is the refusal for a request without a valid ticket.
const LateOrTwice = "the request arrived late or twice, and was ignored; run the command again"

// Tickets protects requests against replay and late delivery. The peer first requests a ticket, and
// then presents it. A ticket works once, for one peer, and briefly by this node's monotonic clock.
// Tickets do not survive a restart. The zero value is ready to use, and safe for concurrent use.
type Tickets struct {
	mu    sync.Mutex // guards valid
	valid []ticket   // oldest first, at most maxTickets
}

type ticket struct {
	text    string
	holder  envelope.Key
	expires time.Time
}

// Issue returns a new ticket for a peer.
func (t *Tickets) Issue(to envelope.Key, life time.Duration) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := ticket{rand.Text(), to, time.Now().Add(life)}
	t.valid = append(slices.Delete(t.valid, 0, max(0, len(t.valid)+1-maxTickets)), next)
	return next.text
}

// Redeem reports whether the ticket is valid, and invalidates it.
func (t *Tickets) Redeem(from envelope.Key, text string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.valid, func(k ticket) bool { return k.text == text && k.holder == from })
	if i < 0 {
		return false
	}
	inTime := time.Now().Before(t.valid[i].expires)
	t.valid = slices.Delete(t.valid, i, i+1)
	return inTime
}
