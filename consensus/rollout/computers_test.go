package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// twoComputersEach returns five robots with two computers each. Members 0 to 3 are voters.
func twoComputersEach(t *testing.T) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(feature.SeveralComputers)
	g.release("1.0", 1)
	g.plan.Choose(Choice{Generation: 1, Computers: [][]member.Index{{0, 4}, {1, 5}, {2, 6}, {3, 7}, {8, 9}}})
	return g
}

// finishByRobots completes the rollout, and requires each cohort and batch to consist of whole robots.
func (g *rig) finishByRobots() {
	for range 200 {
		r := g.state.Rollout
		for _, set := range append([]member.Set{r.Open}, r.Cohorts...) {
			require.Equal(g.t, set.All(), r.Plan.Choice.WholeRobots(set).All())
		}
		if r.Status.Final() {
			break
		}
		g.pass(300)
		_ = g.observe(g.commits(1<<20, members(r.Opened)...)...) // refused if nothing has changed
		_ = g.advance()
	}
	require.Equal(g.t, order.Finished, g.state.Rollout.Status)
	require.Equal(g.t, g.state.Rollout.all(), g.state.Rollout.Opened)
}

// computersLog builds a level 9 log, in which a robot that is off gives its place to another.
func computersLog(t *testing.T) *rig {
	g := twoComputersEach(t)
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.Equal(t, setOf(8, 9), g.state.Rollout.Cohorts[0], "the only robot without a voter")
	g.offline = setOf(8, 9)
	require.NoError(t, g.advance())
	canaries := g.state.Rollout.Cohorts[0]
	require.Equal(t, 2, canaries.Count())
	require.Empty(t, intersect(canaries, g.offline))
	g.offline = nil
	g.finishByRobots()
	return g
}

func TestRobotThatIsOffIsReplacedAsAWhole(t *testing.T) { computersLog(t) }

func TestComputersOfARobotShareTheirBatch(t *testing.T) {
	for seed := range byte(8) {
		g := twoComputersEach(t)
		g.plan.Seed[0], g.plan.BatchPermille, g.plan.BatchMax = seed, 0, uint16(1+seed%4)
		require.NoError(t, g.apply(g.startOf("1.0")))
		g.finishByRobots()
	}
}

func TestComputerThatIsOffStaysWithItsRobot(t *testing.T) {
	g := twoComputersEach(t)
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.offline = setOf(9)
	require.NoError(t, g.advance())
	require.Equal(t, setOf(8, 9), g.state.Rollout.Cohorts[0])
	require.Equal(t, setOf(8), g.state.Rollout.Open)
}

func TestSkippedRobotIsReplacedByOneRobot(t *testing.T) {
	g := twoComputersEach(t)
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.state.skip(setOf(8, 9)))
	require.Equal(t, 2, g.state.Rollout.Cohorts[0].Count())
	g.finishByRobots()
}

func TestTwoVotersOfOneRobotTakeTurns(t *testing.T) {
	g := twoComputersEach(t)
	g.plan.Choose(Choice{Generation: 1, First: setOf(4), Computers: [][]member.Index{{0, 1, 4}}})
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.advance())
	require.Equal(t, setOf(0, 1, 4), g.state.Rollout.Cohorts[0])
	require.Equal(t, setOf(0, 4), g.state.Rollout.Open)
}

func TestComputersAreChecked(t *testing.T) {
	g := twoComputersEach(t)
	g.at(ApartLevel)
	require.ErrorIs(t, g.apply(g.startOf("1.0")), ErrImpossible)
	for _, bad := range [][][]member.Index{{{}}, {{1}}, {{2, 1}}, {{1, 1}}, {{1, 2}, {2, 3}}, {{3, 4}, {1, 2}}, {{1, member.MaxMembers}}} {
		var faults int
		(&Choice{Generation: 1, Computers: bad}).check(func(string, ...any) { faults++ })
		require.Equal(t, 1, faults, bad)
	}
}
