package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"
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
