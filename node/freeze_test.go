package node

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

// freezeAll freezes updates and waits until all robots have the token.
func (s *swarm) freezeAll(counter uint64, reason string) {
	t := halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: counter, Halted: true, Reason: reason}
	_, err := s.op.Halt(s.ctx, t.Seal().Sign(s.operator).Encode())
	require.NoError(s.t, err)
	s.wait("all are halted", func() bool {
		for _, m := range s.robots {
			if !m.cluster.ReadyView().Halted {
				return false
			}
		}
		return true
	})
}

// An operator who has frozen updates because of a bad release can roll it back without unfreezing.
// Robots roll back during the freeze and install nothing else.
func TestRobotsRollBackDuringAFreeze(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("a whole rollout, and back")
	}
	t.Parallel()
	s := newSteadySwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("1.1.0 done", func() bool { return s.status() == order.Finished })
	s.wait("all on 1.1.0", s.all("1.1.0"))

	s.freezeAll(1, "carts drive in circles")
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: "orchard-3", Counter: uint64(time.Now().UnixNano()), Verb: rollout.VerbRollback, Rollout: 1}
	require.NoError(t, s.op.Propose(s.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(s.operator).Encode()}))
	s.wait("all on 1.0.0 again", s.all("1.0.0"))
	for _, m := range s.robots {
		require.True(t, m.cluster.ReadyView().Halted)
	}
}

// Members that have a newer token ignore an older one. Halt reports that, so that the operator can
// sign a higher counter.
func TestFreezeWithAnOutdatedCounterIsReported(t *testing.T) {
	s := newSwarm(t, 0)
	i, err := s.op.Invite(s.ctx, InviteRequest{Role: "base"})
	require.NoError(t, err)
	cfg := loopback(filepath.Join(s.dir, "r01"))
	cfg.Name, cfg.Invite = "r01", i
	r := s.start(cfg)
	s.wait("both hear each other", func() bool {
		return r.cluster.IsReady() && len(r.cluster.Gossip.Members()) == 2 && len(s.op.cluster.Gossip.Members()) == 2
	})

	token := func(counter uint64, halted bool) []byte {
		t := halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: counter, Halted: halted}
		return t.Seal().Sign(s.operator).Encode()
	}
	require.NoError(t, r.cluster.Keeper.Offer(s.ctx, &join.MetaReply{Halt: token(9, false)}))
	_, err = s.op.Halt(s.ctx, token(5, true))
	require.ErrorIs(t, err, halt.ErrOld)
	require.ErrorContains(t, err, "known is 9")
	_, err = s.op.Halt(s.ctx, token(10, true))
	require.NoError(t, err)
	s.wait("r01 is halted", func() bool { return r.cluster.ReadyView().Halted })
}
