package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestLeaderCannotChooseTheCanary(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(IntermittentLevel)
	g.release("1", 1)
	require.NoError(t, g.apply(g.startOf("1")))
	require.NoError(t, g.advance())
	r := g.state.Rollout
	canary, ranked := r.Cohorts[0], r.rankSubstitutes(r.substitutes(), &g.state.Electorate)
	next, accomplice := setOf(ranked[0].robot), setOf(ranked[len(ranked)-1].robot)
	lie := minus(r.all(), accomplice)
	by := func(voter member.Index, rollout uint64, offline member.Set) Witness {
		return g.state.NewWitness(rollout, offline, robotKey(voter))
	}
	forged := by(1, 1, canary)
	forged.Offline = lie

	for name, c := range map[string]struct {
		offline   member.Set
		witnesses []Witness
		want      member.Set
	}{
		"only the leader":                   {lie, []Witness{by(0, 1, lie), by(0, 1, lie)}, canary},
		"a robot that does not vote":        {lie, []Witness{by(0, 1, lie), by(9, 1, lie)}, canary},
		"a list from another rollout":       {lie, []Witness{by(0, 1, lie), by(1, 2, lie)}, canary},
		"a changed list":                    {lie, []Witness{by(0, 1, lie), forged}, canary},
		"only the canary is really offline": {lie, []Witness{by(0, 1, lie), by(1, 1, canary)}, canary},
		"an honest leader":                  {canary, []Witness{by(0, 1, canary), by(1, 1, canary)}, next},
	} {
		t.Run(name, func(t *testing.T) {
			g := g.fork(t)
			require.NoError(t, g.apply(&Decision{Kind: KindAdvance, Offline: c.offline, Witnesses: c.witnesses}))
			require.Equal(t, c.want, g.state.Rollout.Cohorts[0])
		})
	}
}

// Voters sign their lists only while they are needed, so that a leader cannot collect them in advance.
func TestWitnessesAreNeededOnlyToReplaceACanary(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(IntermittentLevel)
	g.release("1", 1)
	require.NoError(t, g.apply(g.startOf("1")))
	require.NoError(t, g.advance())
	require.NoError(t, g.apply(&Decision{Kind: KindAdvance, Offline: g.state.Rollout.Cohorts[0]}))
	id, needed := g.state.NeedsWitnesses()
	require.True(t, needed)
	require.EqualValues(t, 1, id)

	for name, change := range map[string]func(*State){
		"the canary is online":    func(s *State) { s.Offline = nil },
		"no substitute is online": func(s *State) { s.Offline = s.Rollout.all() },
		"the rollout is held":     func(s *State) { s.hold(ByOperator, nil) },
		"three voters":            func(s *State) { s.Electorate.Voters = s.Electorate.Voters[:3] },
		"a wave":                  func(s *State) { s.enterStage(order.Wave, 1); s.Offline = s.Rollout.cohort() },
	} {
		s := g.state.Clone()
		change(s)
		_, needed := s.NeedsWitnesses()
		require.False(t, needed, name)
	}
}
