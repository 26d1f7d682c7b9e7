package gossip

import (
	"context"
	"math/rand/v2"

	"github.com/hashicorp/memberlist"
)

// forwardTo is the fan-out for a new pointer. With 4, all but 2 % of a large swarm have it before
// the first gossip round (s = 1 - e^(-4s)), which reaches the rest.
const forwardTo = 4

// forwards reports whether the network can afford extra packets. A shared radio cannot.
func (p Profile) forwards() bool { return p == LAN || p == Local }

// forwardPointers sends each announced pointer to a few random members without waiting for the next
// gossip round. Every hop must pull the order first, so waiting would add one round per hop.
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
