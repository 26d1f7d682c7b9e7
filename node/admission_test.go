package node

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// Without a quorum, a joining robot is queued and reports that. When the quorum returns, it is
// admitted exactly once.
func TestJoinIsQueuedUntilAQuorumReturns(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 0)
	enter := func(name string) *testNode {
		i, err := s.op.Invite(s.ctx, InviteRequest{Role: "base"})
		require.NoError(t, err)
		cfg := loopback(filepath.Join(s.dir, name))
		cfg.Name, cfg.Invite = name, i
		return s.start(cfg)
	}
	first := enter("b01")
	s.wait("the first", first.cluster.IsReady)
	require.NoError(t, s.op.Begin(s.ctx, 2))
	s.wait("both vote", func() bool { return first.cluster.ReadyView().IsVoter() && s.op.Status().Quorum.Leader != "" })
	epoch := s.op.cluster.ReadyView().RosterRef.Epoch
	first.stop()
	<-first.gone

	late := enter("b02")
	s.wait("it is told to wait", func() bool { return late.joiner.Queued.Load() })
	require.False(t, late.cluster.IsReady())
	require.Contains(t, late.Status().Summary, "too few voters are reachable to confirm the new member")
	require.Less(t, s.op.cluster.ReadyView().Order.Roster.Epoch, s.op.cluster.ReadyView().RosterRef.Epoch)

	cfg := first.cfg
	cfg.Invite = nil
	s.start(cfg)
	s.wait("it is in", late.cluster.IsReady)
	require.Equal(t, epoch+1, s.op.cluster.ReadyView().RosterRef.Epoch, "it was let in once, however often it asked")
	require.GreaterOrEqual(t, s.op.cluster.ReadyView().Order.Roster.Epoch, epoch+1)
	require.Equal(t, member.ID("b02"), late.cluster.ReadyView().ID)
}

// A robot reports why it was rejected or got a different name, and the operator's status shows the
// same.
func TestStatusShowsRejectedAndRenamedRobots(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0)
	once, err := s.op.Invite(s.ctx, InviteRequest{Role: "robot", Uses: 1})
	require.NoError(t, err)
	more, err := s.op.Invite(s.ctx, InviteRequest{Role: "base", Uses: 1})
	require.NoError(t, err)
	config := func(dir, name string, i *join.Invite) Config {
		cfg := loopback(filepath.Join(s.dir, dir))
		cfg.Name, cfg.Invite = name, i
		return cfg
	}
	warned := func(of *Node, code string) string {
		for _, w := range of.Status().Warnings {
			if w.Code == code {
				return w.Text + "; hint: " + w.Next
			}
		}
		return ""
	}
	first := s.start(config("first", "r01", once))
	s.wait("the first", first.cluster.IsReady)
	require.Contains(t, warned(first.Node, "installs_nothing"), "this robot installs no releases", "it has no component")

	for range 2 {
		late, err := New(config("late", "r02", once))
		require.NoError(t, err)
		require.ErrorIs(t, late.Run(s.ctx), ErrRefused)
		require.NoError(t, late.Close())
	}
	require.Contains(t, warned(s.op.Node, "not_let_in"), "r02 was not allowed to join: its invite has no uses left (")
	require.Contains(t, warned(s.op.Node, "not_let_in"), "hint: create a new invite with starling invite")
	turned := 0
	for _, e := range s.op.Events(0) {
		if e.Kind == "not-let-in" {
			turned++
		}
	}
	require.Equal(t, 1, turned, "it asks again and again")

	again, err := s.op.Invite(s.ctx, InviteRequest{Role: "robot", Uses: 1})
	require.NoError(t, err)
	late := s.start(config("late", "r02", again))
	s.wait("the one that was turned away", late.cluster.IsReady)
	require.Empty(t, warned(s.op.Node, "not_let_in"), "it is in")

	second := s.start(config("second", "r01", more))
	s.wait("the second", second.cluster.IsReady)
	require.Equal(t, member.ID("r01-2"), second.cluster.ReadyView().ID)
	require.Empty(t, warned(second.Node, "installs_nothing"), "it is no robot")
	require.Contains(t, warned(s.op.Node, "name_taken"), "the name r01 was already in use, so the new robot joined as r01-2")
}
