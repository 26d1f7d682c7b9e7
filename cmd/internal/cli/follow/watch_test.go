package follow

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// The watch shows why a rollout is blocked when voters go offline during it.
func TestWatchShowsAMissingQuorum(t *testing.T) {
	s := &node.Status{Warnings: []node.Warning{{Code: "disk_full", Text: "the disk was full"}, {Code: "no_quorum", Text: "nothing new can start: switch on 1 of r01, r02"}}}
	require.Equal(t, "; nothing new can start: switch on 1 of r01, r02", blockedReason(s, &node.RolloutView{}))
	require.Empty(t, blockedReason(s, &node.RolloutView{Final: true}), "it is over")
	require.Empty(t, blockedReason(&node.Status{}, &node.RolloutView{}))
}

func TestRobotsThatMissAPartialRolloutFollow(t *testing.T) {
	some := node.RolloutView{
		Component: "app", Release: node.ReleaseName{Version: "1.1"}, Status: "done", Missing: []string{"r01", "r02"}, Counts: &node.RolloutCounts{Apart: 3},
	}
	var out bytes.Buffer
	HintMissing(&cli.Env{Out: &out}, &some)
	require.Contains(t, out.String(), "update automatically")
}

// The hint names the rollout, because "rollout explain" may refer to that of another component.
func TestHintAfterARollbackNamesTheRollout(t *testing.T) {
	var out bytes.Buffer
	HintNext(&cli.Env{Out: &out}, &node.RolloutView{ID: 15, Status: "reverted"})
	require.Equal(t, "hint: for details, run: starling rollout show 15\n", out.String())
}

func TestExitCodeOfEachStatus(t *testing.T) {
	for status, want := range map[string]int{
		"done": 0, "reverted": 3, "aborted": 3, "expired": 3, "superseded": 3, "held": 4, "running": 5, "reverting": 5,
	} {
		require.Equal(t, want, operator.Outcome(&node.RolloutView{Status: status}).Info().Exit, status)
		require.Contains(t, RolloutStates, status)
	}
}

func TestEveryStatusHasANextStep(t *testing.T) {
	for _, s := range RolloutStates {
		require.NotEmpty(t, operator.NextStep(&node.RolloutView{Status: s}))
	}
}

func TestWatchPrintsEachWaitOnce(t *testing.T) {
	var out bytes.Buffer
	w := &Watcher{c: &cli.Env{Out: &out}, bar: &progressBar{out: &out}}
	now := time.Now()
	s := &node.Status{Time: now, Waits: []node.Wait{{Component: "maps", Reason: "other"}, {Component: "app", Reason: "soak time", Until: "it is over", Ends: now.Add(time.Minute)}}}
	for range 2 {
		w.showWait("12:00:00", s, &node.RolloutView{ID: 3, Component: "app"})
		s.Time = s.Time.Add(time.Second)
	}
	require.Equal(t, "12:00:00    soak time; waiting until it is over (in about 1m)\n", out.String())
}
