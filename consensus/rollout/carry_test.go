package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// canaryRig returns a swarm of ten robots on release 1, whose canary has committed release 2.
func canaryRig(t *testing.T) (g *rig, canary member.Index) {
	g = newRig(t, 10, 4, 1)
	g.at(IntermittentLevel)
	g.release("1", 1)
	g.release("2", 2)
	require.NoError(t, g.apply(g.startOf("1")))
	g.finish()
	g.plan.Waves = []uint16{1000}
	require.NoError(t, g.apply(g.startOf("2")))
	require.NoError(t, g.advance())
	canary = members(g.state.Rollout.Open)[0]
	require.NoError(t, g.observe(g.commits(400, canary)...))
	return g, canary
}

// rebootstrap starts the next generation with the given voters, and returns the Carry of the state s.
func (g *rig) rebootstrap(s *State, voters ...member.Index) *Carry {
	gen := g.genesis(0)
	for _, i := range voters {
		gen.Order.Electorate.Voters = append(gen.Order.Electorate.Voters, g.voter(i))
	}
	was := s.Order()
	o := &gen.Order
	o.Generation, o.Level, o.Time, o.Components, o.Quarantine, o.Rollout, o.Rollouts = was.Generation+1, was.Level, g.now, was.Components, was.Quarantine, was.Rollout, was.Rollouts
	g.state = NewState(gen, gen.Seal().Digest(), s.TrustRoot)
	return &Carry{Format: CarryFormat, Genesis: gen.Seal().Digest(), State: s.Encode()}
}

func (g *rig) carry(c *Carry, signer string) error {
	return g.apply(&Decision{Kind: KindCarry, Carry: c.Seal(swarmID).Sign(testKey(signer)).Encode()})
}

func TestCarriedRolloutKeepsItsProgress(t *testing.T) {
	g, canary := canaryRig(t)
	before := g.state.Rollout
	soaked := g.health(canary, func(h *member.Health) { h.Phase, h.Running, h.Boot, h.Healthy = member.Committed, h.Release, 2, 200 })
	c := g.rebootstrap(g.state, 9)

	require.NoError(t, g.apply(&Decision{Kind: KindCheckpoint}))
	require.Equal(t, before.ID, g.state.Order().Rollout.ID, "robots on trial must keep seeing the rollout")
	require.ErrorIs(t, g.apply(g.startOf("2")), ErrBusy)

	require.NoError(t, g.carry(c, "operator"))
	require.Equal(t, g.state.Index, g.state.OrderIndex)
	require.EqualValues(t, 2, g.state.Generation)
	require.Equal(t, []order.Voter{g.voter(9)}, g.state.Electorate.Voters)
	require.NoError(t, g.observe(soaked), "a report from the previous generation counts")
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage, "400 s under the old voters and 200 s under the new ones are the soak time")
	g.finish()
	require.Equal(t, before.ID, g.state.Rollouts)
	require.Equal(t, "2", g.state.component("app").Active.Version)
}

func TestCarryIsAcceptedOnceAndOnlyFromTheGenesisRole(t *testing.T) {
	g, _ := canaryRig(t)
	c := g.rebootstrap(g.state, 9)
	require.Error(t, g.carry(c, "robot 9"))
	other := *c
	other.Genesis = manifest.Sum([]byte("another genesis"))
	require.ErrorIs(t, g.carry(&other, "operator"), ErrStale)
	require.NoError(t, g.carry(c, "operator"))
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: 2})}))
	require.ErrorIs(t, g.carry(c, "operator"), ErrSeen, "a replay would undo the rollback")
}

func TestCarriedStateMustMatchTheBootstrap(t *testing.T) {
	g, _ := canaryRig(t)
	old := g.state
	c := g.rebootstrap(old, 9)
	for name, change := range map[string]func(*State){
		"another swarm":   func(s *State) { s.Swarm += "x" },
		"more rollouts":   func(s *State) { s.Rollouts++ },
		"same generation": func(s *State) { s.Generation++ },
	} {
		s := old.Clone()
		change(s)
		c.State = s.Encode()
		require.ErrorContains(t, g.carry(c, "operator"), "does not match the bootstrap", name)
	}
}

func TestCarryChangesNothingBelowItsLevel(t *testing.T) {
	g, _ := canaryRig(t)
	g.at(WindowLevel)
	c := g.rebootstrap(g.state, 9)
	require.Nil(t, g.state.Order().Rollout)
	want := *g.state
	g.now += 10
	require.ErrorIs(t, g.carry(c, "operator"), ErrDecision)
	want.Index++
	require.Equal(t, want.Digest(), g.state.Digest(), "released builds cannot decode the entry, and only count it")
}

func TestCarryClosesABatchOfNewVoters(t *testing.T) {
	g, canary := canaryRig(t)
	require.NoError(t, g.observe(g.commits(600, canary)...))
	require.NoError(t, g.advance())
	batch := members(g.state.Rollout.Open)
	require.Greater(t, len(batch), 1)
	require.NoError(t, g.carry(g.rebootstrap(g.state, batch...), "operator"))
	require.Empty(t, g.state.Rollout.Open, "voters switch one at a time")
	g.finish()
	require.Equal(t, order.Finished, g.state.Rollout.Status)
}

func TestFollowKeepsACanaryThatMayHaveSwitched(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(IntermittentLevel)
	g.release("1", 1)
	require.NoError(t, g.apply(g.startOf("1")))
	outdated := g.state.Clone()
	require.NoError(t, g.advance())
	canaries := g.state.Rollout.Open

	require.NoError(t, g.carry(g.rebootstrap(outdated.Follow(g.state.Order()), 9), "operator"))
	g.offline = canaries
	require.NoError(t, g.advance())
	require.Equal(t, canaries, g.state.Rollout.Opened)
}

func TestFollowKeepsAStageThatIsAheadOfTheOrder(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(IntermittentLevel)
	g.release("1", 1)
	require.NoError(t, g.apply(g.startOf("1")))
	outdated := g.state.Order()
	require.NoError(t, g.advance())

	r := g.state.Follow(outdated).Rollout
	require.Equal(t, order.Canary, r.Stage)
	require.Equal(t, g.state.Rollout.Opened, r.Opened)
}

func TestFollow(t *testing.T) {
	base, canary := canaryRig(t)
	intent := func(g *rig, verb Verb) {
		require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: verb, Rollout: 2})}))
	}
	for name, c := range map[string]struct {
		meanwhile func(g *rig)
		want      order.Status
		unknown   bool
	}{
		"the next wave": {want: order.Running, meanwhile: func(g *rig) {
			require.NoError(t, g.observe(g.commits(600, canary)...))
			require.NoError(t, g.advance())
		}},
		"paused":      {want: order.Held, meanwhile: func(g *rig) { intent(g, VerbPause) }},
		"rolled back": {want: order.RollingOff, meanwhile: func(g *rig) { intent(g, VerbRollback) }},
		"completed":   {want: order.Finished, meanwhile: (*rig).finish},
		"another rollout": {unknown: true, meanwhile: func(g *rig) {
			g.finish()
			g.release("3", 3)
			require.NoError(t, g.apply(g.startOf("3")))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			g := base.fork(t)
			c.meanwhile(g)
			newest, digest := g.state.Order(), base.state.Digest()
			s := base.state.Follow(newest)
			require.Equal(t, digest, base.state.Digest())
			if c.unknown {
				require.Nil(t, s)
				return
			}
			require.NoError(t, g.carry(g.rebootstrap(s, 9), "operator"))
			o := g.state.Order()
			require.Equal(t, []any{c.want, newest.Rollout.Stage, newest.Rollout.Opened, newest.Components},
				[]any{o.Rollout.Status, o.Rollout.Stage, o.Rollout.Opened, o.Components})
			require.ElementsMatch(t, newest.Quarantine, o.Quarantine)
		})
	}
}

func TestOpenCarryVerifiesTheSignerAndTheSwarm(t *testing.T) {
	keys := envelope.Only(envelope.KeyOf(testKey("operator")))
	c := &Carry{Format: CarryFormat, Genesis: manifest.Sum([]byte("genesis")), State: []byte("state")}
	got, err := OpenCarry(c.Seal(swarmID).Sign(testKey("operator")).Encode(), swarmID, keys)
	require.NoError(t, err)
	require.Equal(t, c, got)
	_, err = OpenCarry(c.Seal(swarmID).Sign(robotKey(0)).Encode(), swarmID, keys)
	require.ErrorIs(t, err, envelope.ErrUnsigned)
	_, err = OpenCarry(c.Seal("other").Sign(testKey("operator")).Encode(), swarmID, keys)
	require.Error(t, err)
}
