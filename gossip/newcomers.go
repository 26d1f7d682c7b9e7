package gossip

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/gossip/member"
)

// The word that a member is alive may come before the roster that has it. It is dropped then, and nobody says it
// again before the next exchange of states. So such members are remembered, and met when they are admitted.

const (
	// maxNewcomers are remembered, the latest: who is met tells of the others.
	maxNewcomers = 8
	// newcomerLife is how long a roster may take.
	newcomerLife = 3 * time.Minute
	// meetRounds of gossip, and one for each member, pass before a meeting: the word may come again by
	// itself, and an exchange of states is as long as the swarm is large.
	meetRounds = 5
)

type newcomer struct {
	index member.Index
	host  string
	port  uint16
	heard time.Time
}

type newcomers struct {
	news chan struct{} // depth 1, merged

	mu   sync.Mutex
	list []newcomer // guarded by mu: oldest first
}

func (n *newcomers) note(c newcomer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(slices.DeleteFunc(n.list, func(o newcomer) bool { return o.index == c.index }), c)
	n.list = n.list[max(0, len(n.list)-maxNewcomers):]
	notify(n.news)
}

// nextNewcomer takes one who is admitted by now, and still unknown.
func (m *Membership) nextNewcomer() (c newcomer, ok bool) {
	n := &m.newcomers
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = slices.DeleteFunc(n.list, func(c newcomer) bool {
		_, known := m.table.lookup(c.index)
		return known || time.Since(c.heard) > newcomerLife
	})
	if len(n.list) > 0 {
		notify(n.news)
	}
	for _, i := range rand.Perm(len(n.list)) { // or all would ask the same one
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
		case <-m.newcomers.news:
		case <-ctx.Done():
			return nil
		}
		wait := time.Duration(meetRounds+m.table.alive()) * m.cfg.Profile.memberlist().GossipInterval
		select {
		case <-time.After(wait/2 + rand.N(wait)):
		case <-ctx.Done():
			return nil
		}
		if c, ok := m.nextNewcomer(); ok && !m.left.Load() {
			addr := hostPort(c.host, c.port)
			if _, err := list.Join([]string{addr}); err != nil {
				m.log.Debug("newcomer out of reach", "addr", addr, "err", err)
				if m.cfg.Profile.forwards() { // its link may have faded: retry until newcomerLife is over
					m.newcomers.note(c)
				}
			}
		}
	}
}
