package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A plan does not start if its group would violate an availability floor.
func TestGroupMustRespectAvailabilityFloors(t *testing.T) {
	g := newRig(t, 10, 3, 2)
	g.at(ChoiceLevel)
	g.release("1.0", 1)
	g.plan.Choose(Choice{Generation: 1, Together: setOf(3, 5, 7, 9)}) // 1 is of mk2 too
	g.plan.Floors = []Floor{{Label: "model", Value: "mk2", MinAvailable: 2}}
	require.ErrorIs(t, g.apply(g.startOf("1.0")), ErrImpossible)
	g.plan.Floors[0].MinAvailable = 1
	require.NoError(t, g.apply(g.startOf("1.0")))
}

// Two voters that restart at the same time could cost the quorum.
func TestGroupSwitchesWithOneOfItsVoters(t *testing.T) {
	g := newRig(t, 5, 3, 1)
	g.at(ChoiceLevel)
	g.release("1.0", 1)
	g.plan.Waves = []uint16{1000}
	g.plan.Choose(Choice{Generation: 1, First: setOf(0), Together: setOf(1, 2, 3, 4)})
	require.NoError(t, g.apply(g.startOf("1.0")))
	r := g.untilBatch(order.Wave)
	require.Equal(t, setOf(1, 3, 4), r.Open)
	apart := &order.Electorate{Voters: []order.Voter{g.voter(1), g.voter(4)}}
	require.Equal(t, setOf(1, 2, 3), r.chooseBatch(r.cohort(), nil, apart))
}

func TestABatchIsOpenOnlyForItsRolloutAndRobots(t *testing.T) {
	s := started(t).state
	isOpen := func(rollout uint64, i member.Index) bool {
		_, _, open := s.Awaits(rollout, i)
		return open
	}
	canary := members(s.Rollout.Open)[0]
	require.True(t, isOpen(2, canary))
	require.False(t, isOpen(1, canary))
	require.False(t, isOpen(2, 0))
}
