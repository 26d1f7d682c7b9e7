package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// settleTries is how often a roster is signed because other operators' came first.
const settleTries = 6

// settled has sign make a roster, and make it again if another operator's node signs one at the same
// time and the swarm takes that. holds reports whether a roster has the change. Where the swarm decides nothing
// for the time of a call it returns nil, and a roster that gives way later is a warning.
func (n *Node) settled(ctx context.Context, sign func() error, holds func(*member.Roster) bool) error {
	for range settleTries {
		if err := sign(); err != nil {
			return err
		}
		if v := n.awaitRoster(ctx); holds(v.Roster) {
			return nil
		}
	}
	return fmt.Errorf("%w: other operators change the members all the time; do it again", verified.ErrOvertaken)
}

// awaitRoster returns the view once the swarm has decided on its roster, if it has another operator's node.
func (n *Node) awaitRoster(ctx context.Context) *verified.View {
	over := time.NewTimer(n.time.call)
	defer over.Stop()
	for {
		v := n.keeper.View()
		if !hasColleague(v) || v.Order == nil || v.Order.Roster == v.RosterRef {
			return v
		}
		select {
		case <-v.Superseded:
		case <-over.C:
			return v
		case <-ctx.Done():
			return v
		}
	}
}

// hasColleague reports whether another node may sign rosters. One that gossip does not hear may reach the voters all the same.
func hasColleague(v *verified.View) bool {
	return slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool {
		return m.Role == member.Operator && !m.Revoked && m.Index != v.Self && m.Labels[SpareLabel] == ""
	})
}
