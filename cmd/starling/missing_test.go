package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestRobotsThatMissAPartialRolloutDoNotFollow(t *testing.T) {
	some := node.RolloutView{
		Component: "app", Release: node.ReleaseName{Version: "1.1"}, Status: "done", Missing: []string{"r01", "r02"}, Counts: &node.RolloutCounts{Apart: 3},
	}
	var out bytes.Buffer
	(&cli{out: &out}).sayMissing(&some)
	require.Contains(t, out.String(), "starling rollout start app/1.1 --only r01,r02")
	require.NotContains(t, out.String(), "follow by themselves")
}

// Another component's rollout may be the one that explain is about.
func TestWhoShippedWhatWasTakenBackIsToldWhere(t *testing.T) {
	var out bytes.Buffer
	(&cli{out: &out}).sayNext(&node.RolloutView{ID: 15, Status: "reverted"})
	require.Equal(t, "→ why: starling rollout show 15\n", out.String())
}
