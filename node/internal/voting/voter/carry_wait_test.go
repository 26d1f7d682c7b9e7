package voter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestLeaderDelaysCommandsForACarryButNotForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w carryWait
		s := &rollout.State{Inheritance: &rollout.Inheritance{Genesis: manifest.Digest{1}}}
		require.False(t, w.delays(&rollout.State{}, rollout.KindStart, time.Second))
		require.False(t, w.delays(s, rollout.KindCarry, time.Second))
		require.True(t, w.delays(s, rollout.KindStart, time.Second))
		time.Sleep(time.Second)
		require.False(t, w.delays(s, rollout.KindStart, time.Second))
	})
}
