package node

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/order/ordertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// One pull brings a robot up to date, however many changes of voters it has missed.
func TestAPullFollowsManyChangesOfVoters(t *testing.T) {
	t.Parallel()
	s, ahead, behind := newPair(t)
	v := ahead.cluster.View()
	h := ordertest.Begin(s.operator, v.Trust.Roles(), order.Order{Swarm: v.Swarm, Generation: 1, Roster: v.RosterRef, Trust: v.Trust.Ref()}, "start")
	chain := h.Changes(5*order.MaxChain + 3)
	require.NoError(t, ahead.cluster.Keeper.Offer(s.ctx, &join.MetaReply{Genesis: h.Sealed.Encode(), Chain: verified.EncodeProofs(chain...)}))
	require.NoError(t, behind.syncer.Pull(s.ctx, ahead.cluster.Key(), ""))
	require.Len(t, behind.cluster.View().Chain, len(chain))
}

// The only voter adds a second server to Raft, which then loses power and forgets its invitation.
// Raft has no majority without that server, so the voter must invite it again.
func TestInterruptedSecondVoterIsInvitedAgain(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s, _, _ := newPair(t)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("all on 1.0.0", s.all("1.0.0"))
	only := s.voter(true)
	r := only.Node.voter.Replica()
	for stuck := false; !stuck; { // the leader may remove the server before it stops
		i := slices.IndexFunc(s.robots, func(m *testNode) bool { return m != only })
		second := s.robots[i]
		s.wait("the second robot is prepared", func() bool { return second.cluster.IsReady() && s.prepare(only, voterEntry(second, r.State())) == nil })
		second.stop()
		<-second.gone
		s.wait("the server is removed, or the leader steps down", func() bool { return len(r.Unseated()) == 0 || !r.IsLeader() })
		stuck = !r.IsLeader()
		s.robots[i] = s.restart(second)
	}
	s.wait("the voter leads alone again", func() bool { return r.IsLeader() && len(r.Unseated()) == 0 })
}
