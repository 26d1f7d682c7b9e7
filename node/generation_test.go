package node

import (
	"bytes"
	"crypto/ed25519"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// shelfSwarm returns a swarm whose laptop is the only voter, and whose robots r01 and r02 run 1.0.0.
func shelfSwarm(t *testing.T) *swarm {
	s := &swarm{t: t}
	s.begin(time.Minute, 0, "1.0.0")
	_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{"op"}})
	require.NoError(t, err)
	s.addRobot("r01")
	s.wait("r01 has joined", s.robots[0].cluster.IsReady) // messages list robots in the order of joining
	s.addRobot("r02")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	return s
}

// complete publishes a release and waits for the end of its rollout.
func (s *swarm) complete(version string, edits ...func(*rollout.Plan)) manifest.Ref {
	star := filepath.Join(s.dir, version+".star")
	rel := s.build(version, star)
	s.publish(rel, star)
	require.NoError(s.t, s.tryRollOut(rel, edits...))
	s.everybody("the rollout completes", func(m *testNode) bool {
		r := m.View().Order.Rollout
		return r != nil && r.Release == rel.Ref() && r.Status == order.Finished
	})
	return rel.Ref()
}

func onlyFor(m *testNode) func(*rollout.Plan) {
	return func(p *rollout.Plan) {
		p.Choose(rollout.Choice{Generation: 1, Only: member.Set{}.With(int(m.View().Self))})
	}
}

// carriedState waits until the laptop has a state of generation 2, and returns it.
func (s *swarm) carriedState() (state *rollout.State) {
	s.wait("the new voters have the state", func() bool {
		state = s.op.stateCopy.State()
		return state != nil && state.Generation == 2
	})
	return state
}

func TestEveryRebootstrapKeepsSelections(t *testing.T) {
	t.Parallel()
	for name, rebootstrap := range map[string]func(*swarm){
		"bootstrap":  func(s *swarm) { require.NoError(s.t, s.op.BeginAnew(s.ctx, 1, 1)) },
		"stolen key": (*swarm).rotateStolen,
		"recovery through a robot while the voter is off": func(s *swarm) {
			robot := s.robots[1]
			s.wait("the robot has the state", func() bool {
				state := robot.stateCopy.State()
				return state != nil && state.OrderIndex == s.op.View().Order.Index
			})
			s.op.stop()
			<-s.op.gone
			v := robot.cluster.View()
			hand, err := robot.HandoverWithState(s.ctx)
			require.NoError(s.t, err)
			to := Successors{Trust: v.Trust, Keys: []ed25519.PrivateKey{s.operator}, Voters: []order.Voter{{Member: v.Self, Key: v.Key, Server: string(v.ID)}}}
			next, err := NewSuccession(v.Swarm, hand, to)
			require.NoError(s.t, err)
			require.Empty(s.t, next.Dropped)
			require.NoError(s.t, robot.Succeed(s.ctx, canonical.Encode(next)))
			s.op = s.start(s.op.cfg)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := shelfSwarm(t)
			s.complete("1.1.0", onlyFor(s.robots[0]))
			s.complete("1.1.1", onlyFor(s.robots[1]))
			rebootstrap(s)
			require.Len(t, s.carriedState().Selections, 2)
		})
	}
}

func TestKeyRotationIgnoresAStateThatARobotHasAltered(t *testing.T) {
	t.Parallel()
	s := shelfSwarm(t)
	s.complete("1.1.0", onlyFor(s.robots[0]))
	hand, err := s.robots[0].HandoverWithState(s.ctx)
	require.NoError(t, err)
	state := s.robots[0].stateCopy.State()
	altered := state.Clone()
	altered.Clock ^= 1 << 1
	altered.Clock |= 1
	hand.State = bytes.Replace(hand.State, state.Encode(), altered.Encode(), 1)
	next, err := NewSuccession(s.op.View().Swarm, hand, Successors{Trust: s.op.View().Trust, Keys: []ed25519.PrivateKey{s.operator}})
	require.NoError(t, err)
	require.Empty(t, next.Carry)
	require.EqualValues(t, 1, next.Format, "older agents read only format 1")
	require.NotEmpty(t, next.Dropped)
}

func TestRobotCatchesUpWithAPlanOfARemovedKey(t *testing.T) {
	t.Parallel()
	s := shelfSwarm(t)
	s.complete("1.1.0")
	s.rotateStolen()
	s.carriedState()
	s.addRobot("r03")
	s.wait("all on 1.1.0", s.all("1.1.0"))
}

func TestKeyRotationKeepsAnUnrecordedRollback(t *testing.T) {
	t.Parallel()
	s := shelfSwarm(t)
	bad, voter := s.complete("1.1.0"), s.robots[0]
	s.wait("r01 is the voter", func() bool {
		_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{"r01"}})
		return err == nil
	})
	good := s.carriedState().Components[0].Previous
	s.kill(voter)
	w := &rollout.Withdrawal{Format: rollout.WithdrawalFormat, Swarm: s.op.View().Swarm, Component: "app", Releases: []manifest.Ref{bad}, To: good, Rollouts: 1}
	require.NoError(t, s.op.cluster.Keeper.OfferRollback(s.ctx, w.Seal().Sign(s.operator).Encode()))

	s.rotateStolen()
	require.Equal(t, good, s.op.View().Order.Component("app").Active)
	s.robots = append(s.robots, s.restart(voter))
	s.wait("the voter has the state", func() bool { return s.op.stateCopy.State().Generation == 3 })
	require.True(t, s.op.View().Order.Quarantined(bad.Digest))
	s.wait("all on 1.0.0", s.all("1.0.0"))
}

func TestVotingLaptopWarnsAboutAnImageThatNoMemberHas(t *testing.T) {
	t.Parallel()
	s := shelfSwarm(t)
	s.kill(s.robots[1])
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	b, err := trust.Publish(s.op.View().Trust.Bundle(), []*manifest.Release{rel}, s.signers(), time.Now())
	require.NoError(t, err)
	require.NoError(t, s.op.cluster.Keeper.OfferLocal(s.ctx, &join.MetaReply{Trust: b.Encode()}))
	s.wait("the release is published", func() bool { return s.op.View().Order.Trust.Digest == b.Digest() })
	s.rollOut(rel)
	s.wait("the laptop warns", func() bool { return strings.Contains(baseWarning(s.op), "needed by r01, r02") })
}

func TestLeaderRefusesAStartWithAFalseListOfRobots(t *testing.T) {
	t.Parallel()
	s := shelfSwarm(t)
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	v := s.op.cluster.View()
	p := s.plan(v.Order.Component("app").Active, rel.Ref())
	x, err := rollout.NewExtract(p, rel, v.Roster, v.RosterRef, v.Trust.Ref().Digest)
	require.NoError(t, err)
	x.Keys[0] ^= 1
	plan := p.Seal().Sign(s.operator)
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: uint64(time.Now().UnixNano()), Verb: rollout.VerbStart, Plan: plan.Digest(), Extract: x.Digest()}
	start := &rollout.Start{Intent: in.Seal().Sign(s.operator).Encode(), Plan: plan.Encode(), Release: rel.Encode(), Extract: x}
	require.ErrorIs(t, s.op.Propose(s.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: start}), ErrProposal)
	s.rollOut(rel)
}
