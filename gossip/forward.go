package gossip

import (
	"context"
	"math/rand/v2"

	"github.com/hashicorp/memberlist"
)

// forwardTo is the number of members to which a node immediately forwards a new pointer. The share
// s of a large swarm that is reached this way satisfies s = 1 - e^(-4s), which gives 98 %. Normal
// gossip reaches the remaining 2 %.
const forwardTo = 4

// forwards reports whether the network has capacity for the extra packets of forwardPointers. A
// shared radio does not.
func (p Profile) forwards() bool { return p == LAN || p == Local }

// forwardPointers sends each order pointer that this node announces to a few random members,
// without waiting for the next gossip interval. A member announces a pointer only after it has
// fetched the order, so waiting would add one gossip interval of delay per hop.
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
				m.log.Debug("cannot forward the swarm state pointer", "member", to.Index, "err", err)
			}
			if sent++; sent == forwardTo {
				break
			}
		}
	}
}
