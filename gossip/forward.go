package gossip

import (
	"context"
	"math/rand/v2"

	"github.com/hashicorp/memberlist"
)

// forwardTo is how many members are sent a new pointer at once. With 4, all but 2 % of a large swarm
// have it before the first round of gossip (s = 1 - e^(-4s)), which brings it to the rest.
const forwardTo = 4

// forwards reports whether packets are cheap enough for that: on a shared radio they are not.
func (p Profile) forwards() bool { return p == LAN || p == Local }

// forwardPointers sends each pointer that this node announces to a few members by chance, without
// waiting for memberlist's next round: an order is pulled at each hop, so the rounds add up.
func (m *Membership) forwardPointers(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.forward:
		}
		body := (&statement{heard: Heard{m.announcements.announced(), m.cfg.Self}}).encode(kindPointer)
		all, sent := m.table.all(), 0
		for _, i := range rand.Perm(len(all)) {
			to := all[i]
			if to.State != Alive || to.Index == m.cfg.Self {
				continue
			}
			if err := list.SendToAddress(memberlist.Address{Addr: to.Addr()}, body); err != nil {
				m.log.Debug("pointer not forwarded", "member", to.Index, "err", err)
			}
			if sent++; sent == forwardTo {
				break
			}
		}
	}
}
