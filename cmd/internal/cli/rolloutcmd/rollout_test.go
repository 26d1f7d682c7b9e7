package rolloutcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestPastRolloutOmitsThePreviousRelease(t *testing.T) {
	r := &node.RolloutView{Component: "arm", Release: node.ReleaseName{Version: "2.0"}}
	require.Equal(t, "arm 2.0", formatRelease(r))
	r.Counts = &node.RolloutCounts{}
	require.Equal(t, "arm 2.0 (previous release: none)", formatRelease(r))
}

func TestStatusAndStageHaveDisplayNames(t *testing.T) {
	require.Equal(t, "completed", formatStatus(&node.RolloutView{Status: "done", Stage: "done"}))
	require.Equal(t, "rolled back (stage: wave 2)", formatStatus(&node.RolloutView{Status: "reverted", Stage: "wave", Wave: 2}))
}

func TestRolloutReasonIsNeverEmpty(t *testing.T) {
	require.Equal(t, "every stage passed", formatReason(&node.RolloutView{Status: "done"}))
	require.Equal(t, "-", formatReason(&node.RolloutView{Status: "running"}))
	require.Equal(t, "canary failed", formatReason(&node.RolloutView{Status: "reverted", Reason: "canary failed"}))
}

func TestAPausedRolloutIsNotCalledHeld(t *testing.T) {
	require.Equal(t, "paused", statusName(&node.RolloutView{Status: "held", Reason: "paused by the operator: lunch"}))
	require.Equal(t, "held", statusName(&node.RolloutView{Status: "held", Reason: "wave 1 failed"}))
}
