package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
)

// maxPushes bounds the reports on their way at one time.
const maxPushes = 32

// push sends a report or a proof to the voters and to operators that are there. What does not
// arrive is sent again at the next tick.
func (n *Node) push(ctx context.Context, g *errgroup.Group, protocol string, sealed []byte) {
	n.pushWhile(ctx, g, protocol, sealed, func() bool { return false })
}

// pushWhile is push, but redials an unreachable listener while current reports true.
func (n *Node) pushWhile(ctx context.Context, g *errgroup.Group, protocol string, sealed []byte, current func() bool) {
	for _, to := range n.listeners() {
		g.TryGo(func() error {
			err := n.redial(ctx, to, current, func() error {
				_, err := n.ask(ctx, to, protocol, sealed, 16)
				return err
			})
			if err != nil && ctx.Err() == nil {
				n.log.Debug("not delivered", "protocol", protocol, "peer", to.Short(), "err", err)
			}
			return nil
		})
	}
}

// listeners are the voters, and the operators that gossip holds alive or suspect.
func (n *Node) listeners() []envelope.Key {
	v := n.keeper.View()
	var out []envelope.Key
	if v.Electorate != nil {
		for _, s := range v.Electorate.Voters {
			if s.Member != v.Self {
				out = append(out, s.Key)
			}
		}
	}
	for _, m := range n.gossip.Members() {
		key := v.KeyOf(m.Index)
		if m.Index == v.Self || m.State > gossip.Suspect || key.IsZero() || v.Roster.At(m.Index).Role != member.Operator {
			continue
		}
		if v.Electorate == nil || v.Electorate.Seat(key) < 0 {
			out = append(out, key)
		}
	}
	return out
}
