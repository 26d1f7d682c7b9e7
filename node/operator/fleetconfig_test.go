package operator

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestCanariesAreDrawnAmongAffectedRobots(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range byte(12) {
		f := newFleet(t, []uint{oldLevel, rollout.ChoiceLevel}[seed%2])
		f.Random = rand.NewChaCha8([32]byte{seed})
		f.affect("r01,r05,r06,r07,r08")
		stages := f.stages()
		canaries := f.names(stages.Canaries)
		require.Len(t, canaries, 1)
		drawn[canaries[0]] = true
		if seed%2 == 1 {
			require.Equal(t, 1, stages.Stages[1].Robots.Count(), "the first wave is a share of the affected robots")
			require.Zero(t, stages.Stages[1].Robots.Minus(f.Selection.Affected).Count())
		}
	}
	require.Equal(t, map[string]bool{"r05": true, "r06": true, "r07": true}, drawn, "neither a voter nor an offline robot")
}

func TestTheOnlyAffectedRobotIsTheCanary(t *testing.T) {
	for _, name := range []string{"r01", "r08"} { // a voter, and an offline robot
		f := newFleet(t, rollout.ChoiceLevel)
		f.plan.CanaryMin = 3
		f.affect(name)
		require.Equal(t, []string{name}, f.names(f.stages().Canaries))
	}
}

func (f *fleet) affect(robots string) {
	var err error
	f.Selection.Affected, err = f.Swarm.Select("affected", f.selector(robots))
	require.NoError(f, err)
}
