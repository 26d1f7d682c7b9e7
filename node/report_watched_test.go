package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestARobotTellsOnceOfItsWatchTimeAndOnceOfItsHours(t *testing.T) {
	var told []uint32
	for healthy := uint32(0); healthy < 1000; healthy += 2 {
		if completes(&rollout.Gate{SoakSeconds: 61, ExposureSeconds: 601}, 3, healthy, healthy+2) {
			told = append(told, healthy+2)
		}
		require.False(t, completes(&rollout.Gate{}, 3, healthy, healthy+2))
		require.False(t, completes(nil, 3, healthy, healthy+2))
	}
	require.Equal(t, []uint32{62, 202}, told)
}
