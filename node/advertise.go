package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// meta is what this node says of itself in gossip.
func (n *Node) meta(v *verified.View) gossip.Meta {
	self, _ := n.self(v)
	m := gossip.Meta{Bulk: self.Bulk, Control: self.Control, Level: uint8(n.level())}
	set := func(on bool, flag uint8) {
		if on {
			m.Flags |= flag
		}
	}
	set(v.Votes(), gossip.FlagVoter)
	set(n.operator != nil, gossip.FlagOperator)
	set(v.Halted, gossip.FlagHalted)
	set(v.Order != nil && v.Order.Level > n.level(), gossip.FlagTooOld)
	if n.voter != nil {
		r := n.voter.replica.Load()
		set(r != nil && r.IsLeader(), gossip.FlagLeader)
	}
	for _, r := range n.components {
		s := r.Status()
		set(s.Held, gossip.FlagHeld)
		// Not its progress: a hundred robots that say so all along a download fill
		// what gossip can carry. Health reports say it to those who ask.
		m.Phase, m.Release = s.Phase, uint8(s.Running.Counter)
		switch s.Result {
		case member.Good:
			m.Health = gossip.HealthGood
		case member.Failed:
			m.Health = gossip.HealthBad
		}
	}
	return m
}

// advertise keeps the gossip metadata up to date.
func (n *Node) advertise(ctx context.Context) error {
	var said gossip.Meta
	for {
		next := n.wake.next()
		if m := n.meta(n.keeper.View()); m != said {
			n.gossip.SetMeta(m)
			said = m
		}
		select {
		case <-ctx.Done():
			return nil
		case <-next:
		}
	}
}
