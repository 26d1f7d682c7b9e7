package follow

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func TestProgressLine(t *testing.T) {
	r := &node.RolloutView{Status: "running", Stage: "wave", Wave: 1, Counts: &node.RolloutCounts{Robots: 6, Apart: 2, Committed: 1}}
	download := &downloadProgress{robots: []member.ID{"r2"}, permille: 420, rate: 410 << 10, left: 12 * time.Second}
	require.Equal(t, "[###---------] 1/4 updated, wave 1, at least 2m left; downloading 42%, 410.0 KiB/s, 12s left, r2", formatProgress(r, 2*time.Minute, download))
	r.Status = "held"
	require.Equal(t, "[###---------] 1/4 updated, wave 1, waiting for rollout resume", formatProgress(r, 0, nil))
	r.Status, r.Counts = "reverting", nil
	require.Equal(t, "rolling back", formatProgress(r, 0, nil))
}

func TestSoakLeft(t *testing.T) {
	stages := []node.CourseStage{
		{Stage: "canary", Robots: []string{"r1"}, SoakSeconds: 60},
		{Stage: "wave", Wave: 1, Robots: []string{"r2", "r3"}, SoakSeconds: 10, ExposureSeconds: 40},
		{Stage: "soak", SoakSeconds: 50},
	}
	require.Equal(t, 110*time.Second, soakLeft(stages, &node.RolloutView{Stage: "canary", Open: []string{"r1"}}, 0))
	require.Equal(t, 55*time.Second, soakLeft(stages, &node.RolloutView{Stage: "canary"}, 5*time.Second))
	require.Equal(t, 30*time.Second, soakLeft(stages, &node.RolloutView{Stage: "wave", Wave: 1}, -time.Hour))
	require.Zero(t, soakLeft(nil, &node.RolloutView{Stage: "canary"}, time.Minute))
}

func TestShortWaitsAreNotPrinted(t *testing.T) {
	var out bytes.Buffer
	w := &Watcher{c: &cli.Env{Out: &out}, bar: &progressBar{out: &out}}
	s := &node.Status{Time: time.Now(), Waits: []node.Wait{{Component: "app", Reason: "r1 is updating", Until: "it is healthy"}}}
	for _, lines := range []int{0, 0, 1, 1} {
		w.showWait("12:00:00", s, &node.RolloutView{Component: "app"})
		require.Equal(t, lines, strings.Count(out.String(), "\n"))
		s.Time = s.Time.Add(shortWait * 2 / 3)
	}
}

func TestOutputEndsWithTheResult(t *testing.T) {
	var out bytes.Buffer
	w := &Watcher{c: &cli.Env{Out: &out}, bar: &progressBar{out: &out}}
	r := &node.RolloutView{Status: "done", Final: true, Text: "completed"}
	w.showRollout("12:00:00", &node.Status{}, r)
	w.showResult(r)
	require.Equal(t, "12:00:00  completed\n", out.String())
	w.printf("a robot reports late")
	w.showResult(r)
	require.Regexp(t, "late\n[0-9:]+  completed\n$", out.String())
}
