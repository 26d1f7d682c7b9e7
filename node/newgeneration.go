package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// BeginAnew starts the generation after the one named, when its quorum is gone for good
// or a part of the swarm moves away: with so many voters, the robots that may vote and
// are here, and this operator's node if one is missing. What the swarm has decided stays,
// as far as this node knows it; a rollout that was under way is over, and who had taken
// its release keeps it, or below rollout.ChoiceLevel goes back to what is active. Whoever hears of the new generation ignores
// the old one. Naming the old one keeps two operators, or one in doubt about an answer,
// from starting two.
func (n *Node) BeginAnew(ctx context.Context, after uint32, voters int) error {
	return n.asOperator(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm has not started yet: starling begin", ErrRequest)
		case v.Order.Generation != after:
			return fmt.Errorf("%w: the swarm's last start has the number %d, not %d", ErrRequest, v.Order.Generation, after)
		case voters < 1 || voters > order.MaxVoters:
			return fmt.Errorf("%w: %d deciding robots: want 1 to %d", ErrRequest, voters, order.MaxVoters)
		}
		seats, err := n.seats(v, voters)
		if err != nil {
			return err
		}
		g := v.NextGenesis(seats, "by the operator")
		if r := n.voter.replica.Load(); r != nil {
			g.Counters = r.State().Counters
		}
		return n.operator.writeGenesis(ctx, g)
	})
}

// seats are those of a generation: the first robots that may vote and are there, and
// this node if there is one too few.
func (n *Node) seats(v *verified.View, voters int) ([]order.Voter, error) {
	there := n.heardOf()
	seats := founders(v, there, voters)
	if me := v.Me(); me != nil && len(seats) < min(voters, electorate.FoundingVoters) {
		seats = append(seats, order.Voter{Member: me.Index, Key: me.Key, Server: string(me.ID)})
	}
	if len(seats) < voters {
		return nil, fmt.Errorf("%w: %d deciding robots asked for and only %d can be found, this node among them; %s", ErrRequest, voters, len(seats), beforeVoters(v, there))
	}
	slices.SortStableFunc(seats, func(a, b order.Voter) int { return int(a.Member) - int(b.Member) })
	return seats, nil
}
