package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// A new generation may have reset numbers that a thief had raised. The state must not bring them back.
func TestStateIsCarriedOnlyIfItFitsTheNewGeneration(t *testing.T) {
	g := &order.Genesis{Order: order.Order{Generation: 2, Rollouts: 5, Level: 8}}
	require.Nil(t, transition{}.nextState(g))
	for name, c := range map[string]struct {
		change  func(*rollout.State)
		carried bool
	}{
		"it fits":           {func(*rollout.State) {}, true},
		"no rollout":        {func(s *rollout.State) { s.Rollout = nil }, false},
		"same generation":   {func(s *rollout.State) { s.Generation = 2 }, false},
		"more rollouts":     {func(s *rollout.State) { s.Rollouts = 6 }, false},
		"a different level": {func(s *rollout.State) { s.Level = 99 }, false},
	} {
		s := &rollout.State{Generation: 1, Rollouts: 5, Level: 8, Rollout: &rollout.Rollout{}}
		c.change(s)
		require.Equal(t, c.carried, transition{state: s}.nextState(g) != nil, name)
	}
}
