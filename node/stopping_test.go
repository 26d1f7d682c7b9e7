package node

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

// A robot forwards a freeze token from any source immediately. These robots pull metadata only
// twice a minute, so the token must have been pushed.
func TestFreezeIsForwardedImmediately(t *testing.T) {
	s := newSwarm(t, 0)
	for _, name := range []string{"r01", "r02"} {
		i, err := s.op.Invite(s.ctx, InviteRequest{Role: "base"})
		require.NoError(t, err)
		cfg := loopback(filepath.Join(s.dir, name))
		cfg.Name, cfg.Invite, cfg.Profile = name, i, "lan"
		s.robots = append(s.robots, s.start(cfg))
	}
	s.wait("all have heard of the laptop", func() bool {
		for _, m := range s.robots {
			if !m.cluster.IsReady() || len(m.cluster.Gossip.Members()) < 2 { // at least itself and the operator's node
				return false
			}
		}
		return len(s.op.cluster.Gossip.Members()) == 3
	})
	token := halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: 1, Halted: true, Reason: "fire"}
	begun := time.Now()
	require.NoError(t, s.robots[0].cluster.Keeper.Offer(s.ctx, &join.MetaReply{Halt: token.Seal().Sign(s.operator).Encode()}))
	s.wait("the others are halted", func() bool { return s.robots[1].cluster.ReadyView().Halted && s.op.cluster.ReadyView().Halted })
	require.Less(t, time.Since(begun), 10*time.Second, "they found out by asking")

	token.Reason = "water"
	_, err := s.op.Halt(s.ctx, token.Seal().Sign(s.operator).Encode())
	require.ErrorIs(t, err, halt.ErrOld)
}

// After Leave, other members see the robot as having left, its last report shows that, and it does
// not switch releases.
func TestLeaveIsVisibleToOtherMembers(t *testing.T) {
	s := newSwarm(t, 2)
	s.wait("two robots", func() bool { return s.robots[0].cluster.IsReady() && s.robots[1].cluster.IsReady() })
	require.NoError(t, s.op.Begin(s.ctx, 3))
	s.wait("all know the order", func() bool {
		for _, m := range s.robots {
			if m.cluster.ReadyView().Order == nil || len(m.cluster.Gossip.Members()) < 3 {
				return false
			}
		}
		return s.op.Status().Quorum.Leader != ""
	})

	gone := s.robots[1].cluster.ReadyView().Self
	ctx, cancel := context.WithTimeout(s.ctx, 20*time.Second) // gossip alone may take 10 seconds
	defer cancel()
	require.NoError(t, s.robots[1].Leave(ctx))
	require.ErrorContains(t, s.robots[1].host.Permits.Request(ctx, "app", manifest.Ref{}, false), "is shutting down")
	s.wait("r02 has left", func() bool {
		g, ok := s.op.cluster.Gossip.Lookup(gone)
		h, _, heard := s.op.reports.Health.Newest(gone, "app")
		return ok && g.State == gossip.Left && heard && h.Leaving
	})
	x, err := s.op.Explain("r02")
	require.NoError(t, err)
	require.Equal(t, "off", x.Code)
}
