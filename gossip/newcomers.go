package gossip

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip/member"
)

// A member's alive message can arrive before the roster that admits it. The message is then
// dropped, and it is not repeated until the next state exchange. Such members are therefore
// remembered and contacted once they are admitted.

const (
	// maxNewcomers bounds the remembered members; the latest are kept. Contacting one reveals the
	// others.
	maxNewcomers = 8
	// newcomerLife is how long to wait for the roster.
	newcomerLife = 3 * time.Minute
	// meetRounds plus one per member is the average number of gossip rounds before a newcomer is
	// contacted. The alive message may yet be repeated, and a state exchange grows with the swarm.
	meetRounds = 5
)

type newcomer struct {
	index member.Index
	host  string
	port  uint16
	heard time.Time
}

type newcomers struct {
	wake chan struct{} // capacity 1, coalescing

	mu   sync.Mutex
	list []newcomer // guarded by mu: oldest first
}

func (n *newcomers) add(c newcomer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(slices.DeleteFunc(n.list, func(o newcomer) bool { return o.index == c.index }), c)
	n.list = n.list[max(0, len(n.list)-maxNewcomers):]
	notify(n.wake)
}

// nextNewcomer removes and returns a newcomer that has been admitted but is not in the table.
func (m *Membership) nextNewcomer() (c newcomer, ok bool) {
	n := &m.newcomers
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = slices.DeleteFunc(n.list, func(c newcomer) bool {
		_, known := m.table.lookup(c.index)
		return known || time.Since(c.heard) > newcomerLife
	})
	if len(n.list) > 0 {
		notify(n.wake)
	}
	for _, i := range rand.Perm(len(n.list)) { // so that nodes contact different newcomers
		if c := n.list[i]; m.cfg.Admit(c.index, c.host) {
			n.list = slices.Delete(n.list, i, i+1)
			return c, true
		}
	}
	return newcomer{}, false
}

func (m *Membership) meetNewcomers(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case <-m.newcomers.wake:
		case <-ctx.Done():
			return nil
		}
		wait := time.Duration(meetRounds+m.table.alive()) * m.cfg.Profile.memberlist().GossipInterval
		if !async.Sleep(ctx, async.Jitter(wait)) {
			return nil
		}
		if c, ok := m.nextNewcomer(); ok && !m.left.Load() {
			addr := hostPort(c.host, c.port)
			if _, err := list.Join([]string{addr}); err != nil {
				m.log.Debug("new member unreachable", "addr", addr, "err", err)
				if m.cfg.Profile.forwards() { // its link may have faded: retry until newcomerLife is over
					m.newcomers.add(c)
				}
			}
		}
	}
}
