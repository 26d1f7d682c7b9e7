package node

import (
	"crypto/ed25519"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/join"
)

// everybody waits until cond holds for every running node.
func (s *swarm) everybody(what string, cond func(*testNode) bool) {
	s.t.Helper()
	s.wait(what, func() bool {
		return !slices.ContainsFunc(append([]*testNode{s.op}, s.robots...), func(m *testNode) bool { return !m.cluster.IsReady() || !cond(m) })
	})
}

func (s *swarm) freeze(counter uint64, halted bool) error {
	t := halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: counter, Halted: halted}
	_, err := s.op.Halt(s.ctx, t.Seal().Sign(s.operator).Encode())
	return err
}

// rotateStolen does the same as "starling key rotate operator --stolen".
func (s *swarm) rotateStolen() {
	s.operator = newKey(s.t)
	v := s.op.cluster.View()
	b, err := trust.RotateRoot(v.Trust.Bundle(), trust.RootChange{Operator: []envelope.Key{envelope.KeyOf(s.operator)}}, s.signers(), time.Now())
	require.NoError(s.t, err)
	set, err := trust.Open(v.Root, b, nil, time.Time{})
	require.NoError(s.t, err)
	hand, err := s.op.HandoverWithState(s.ctx)
	require.NoError(s.t, err)
	next, err := NewSuccession(v.Swarm, hand, Successors{Trust: set, Keys: []ed25519.PrivateKey{s.operator}, Stolen: true})
	require.NoError(s.t, err)
	require.NoError(s.t, s.op.Succeed(s.ctx, canonical.Encode(next)))
	require.NoError(s.t, s.op.SetOperatorKey(s.operator))
}

// An attacker with the operator's key signs the maximum value of every counter, and installs voters
// that do not exist. A key rotation recovers the swarm without restarting any node, and a rollout
// works afterwards.
func TestAttackWithExhaustedCounters(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))

	v, key := s.op.cluster.View(), make([]byte, gossip.KeyBytes)
	roster := new(*v.Roster)
	roster.Epoch, roster.GossipKey, roster.GossipProof = math.MaxUint64, math.MaxUint32, manifest.Sum(key)
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), roster).Sign(s.operator)
	g := v.NextGenesis([]order.Voter{{Member: 77, Key: envelope.KeyOf(newKey(t)), Server: "nobody"}}, "mine")
	o := &g.Order
	o.Generation, o.Rollouts, o.Level, o.Time = math.MaxUint32, math.MaxUint64, 99, time.Now().AddDate(100, 0, 0).Unix()
	o.Roster, o.Components = order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}, slices.Clone(o.Components)
	o.Components[0].Floor = math.MaxUint64
	require.NoError(t, s.freeze(math.MaxUint64, true))
	require.NoError(t, s.robots[0].cluster.Keeper.Offer(s.ctx, &join.MetaReply{
		Genesis: g.Seal().Sign(s.operator).Encode(), Roster: e.Encode(), GossipKeys: [][]byte{key}, GossipKey: roster.GossipKey,
	}))
	s.everybody("all go by the thief", func(m *testNode) bool {
		v := m.cluster.View()
		return v.Halted && v.Generation() == math.MaxUint32 && v.GossipKey == math.MaxUint32
	})
	require.ErrorIs(t, s.freeze(halt.CounterAt(time.Now()), false), halt.ErrOld)
	_, err := s.op.Revoke(s.ctx, "r01")
	require.ErrorContains(t, err, "key rotate operator --stolen")

	s.rotateStolen()
	now := s.op.cluster.View()
	require.EqualValues(t, 2_000_000, now.Generation(), "numbers restart at a million times the root's version")
	s.everybody("all follow, still frozen", func(m *testNode) bool {
		v := m.cluster.View()
		return v.GenesisRef == now.GenesisRef && v.RosterRef == now.RosterRef && v.GossipKey == now.Roster.GossipKey && v.HaltCounter == now.HaltCounter && v.Halted
	})
	require.NoError(t, s.freeze(halt.CounterAt(time.Now().Add(time.Minute)), false))
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("the canary runs it", func() bool {
		return slices.ContainsFunc(s.robots, func(m *testNode) bool { return m.Node.programs.Components()[0].Status().Running.Version == "1.1.0" })
	})
	for _, m := range s.robots {
		require.Empty(t, m.cluster.ReadyView().Alarm)
	}
}

// A plan's digest does not cover its signatures, so any member can serve a copy without them.
func TestAPlanWithoutItsSignatureIsDownloadedAgain(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	robot := s.robots[0]
	s.wait("the robot knows the operator's node", func() bool { return len(robot.cluster.Candidates()) > 0 })
	v := robot.cluster.ReadyView()
	plan := s.plan(manifest.Ref{}, manifest.Ref{Version: "1.1.0", Counter: 2, Digest: manifest.Sum(nil)})
	digest, err := robot.cluster.Docs.Put(join.PlanDocument, plan.Seal().Sign(newKey(t)).Encode())
	require.NoError(t, err)
	signed := plan.Seal().Sign(s.operator).Encode()
	_, err = s.op.cluster.Docs.Put(join.PlanDocument, signed)
	require.NoError(t, err)

	s.wait("the robot accepts the plan", func() bool {
		_, err := robot.documents.Plan(s.ctx, v, digest)
		return err == nil
	})
	stored, err := robot.cluster.Docs.Get(join.PlanDocument, digest)
	require.NoError(t, err)
	require.Equal(t, signed, stored)
}

// A robot can reach only the attacker's robot, which serves an outdated state of the swarm.
func TestAttackWithAnOutdatedMirror(t *testing.T) {
	if os.Getenv("STARLING_LONG") == "" {
		t.Skip("waits for robots that are away: set STARLING_LONG=1")
	}
	t.Parallel()
	s := newSwarm(t, 6, "1.0.0")
	s.noCanary = true
	s.wait("all on 1.0.0", s.all("1.0.0"))
	var pair []*testNode
	for range 2 {
		pair = append(pair, s.nonVoter())
		s.kill(pair[len(pair)-1])
	}
	s.ship("1.1.0")
	s.op.stop() // the invite contains its address
	<-s.op.gone
	for i, m := range pair { // restart them without any known addresses
		for _, name := range []string{"peers", "ports"} {
			require.NoError(t, os.RemoveAll(m.cluster.Dir.Path(name)))
		}
		pair[i] = s.restart(m)
		s.wait("it runs", pair[i].cluster.IsReady)
	}
	robot, mirror := pair[0], pair[1]
	reach := func(m *testNode) {
		_, err := robot.Reach(s.ctx, m.discovery.Ports.Packets.LocalAddr().String())
		require.NoError(t, err)
	}
	runs := func(version string) func() bool {
		return func() bool { return robot.Node.programs.Components()[0].Status().Running.Version == version }
	}
	reach(mirror)
	s.wait("it has asked the mirror", func() bool { return robot.syncer.Pull(s.ctx, mirror.cluster.Key(), "") == nil })
	s.wait("it keeps its release", runs("1.0.0"))
	require.Equal(t, "1.0.0", robot.cluster.ReadyView().Order.Component("app").Active.Version, "his gain: it knows of no other")

	reach(s.robots[0])
	s.wait("it has the new one", runs("1.1.0"))
}

// The roster forgets a revoked robot when its index is reused, but its invite still lists its key.
func TestAttackWithTheInviteOfARevokedRobot(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	s.wait("joined", s.robots[0].cluster.IsReady)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	i, err := s.op.Invite(s.ctx, InviteRequest{Role: "base", NoVote: true, Uses: 2})
	require.NoError(t, err)
	cfg := loopback(filepath.Join(s.dir, "stolen"))
	cfg.Name, cfg.Invite = "stolen", i
	stolen := s.start(cfg)
	s.wait("it has joined", stolen.cluster.IsReady)
	place := stolen.cluster.ReadyView().Self
	s.kill(stolen)

	r, err := s.op.Replace(s.ctx, "stolen", ReplaceRequest{})
	require.NoError(t, err)
	require.Contains(t, r.Revoked.Text, "starling invite rm "+i.ID, "one use is left, for any key")
	require.NoError(t, s.op.Renew(s.ctx))
	other := s.addRobot("r02")
	s.wait("another has joined", other.cluster.IsReady)
	require.Equal(t, place, other.cluster.ReadyView().Self)

	q, err := i.Request(stolen.cluster.Key(), "stolen", policy.Platform(), 1)
	require.NoError(t, err)
	answer, err := s.op.rpc.Dispatch(s.ctx, stolen.cluster.Key(), join.Protocol, q.Encode())
	require.NoError(t, err)
	reply, err := join.DecodeReply(answer)
	require.NoError(t, err)
	require.Equal(t, join.KeyInUse, reply.Refusal)
	require.Nil(t, s.op.cluster.View().Member(stolen.cluster.Key()))

	cfg = loopback(filepath.Join(s.dir, "honest"))
	cfg.Name, cfg.Invite = "honest", i
	s.wait("the other use counts", s.start(cfg).cluster.IsReady)
}
