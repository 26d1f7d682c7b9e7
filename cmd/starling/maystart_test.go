package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestTheHistoryDoesNotTellWhichWave(t *testing.T) {
	require.Equal(t, "wave 2", stageWords(&node.RolloutView{Stage: "wave", Wave: 2}))
	require.Equal(t, "wave", stageWords(&node.RolloutView{Stage: "wave"}))
}

func TestTheHistoryDoesNotTellWhatWasBefore(t *testing.T) {
	r := &node.RolloutView{Component: "arm", Release: node.ReleaseName{Version: "2.0"}}
	require.Equal(t, "arm 2.0", releaseWords(r))
	r.Counts = &node.RolloutCounts{}
	require.Equal(t, "arm 2.0, before it nothing", releaseWords(r))
}
