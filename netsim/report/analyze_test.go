package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/scenario"
)

func TestAnalyzeDerivesTheReportFromObservations(t *testing.T) {
	timeline := NewTimeline(time.Minute)
	timeline.RecordLeader(0, "")
	timeline.RecordLeader(5*time.Second, "a")
	timeline.RecordLeader(10*time.Second, "a")
	canary := &order.Rollout{ID: 1, Status: order.Running, Stage: order.Canary}
	timeline.RecordRollout(10*time.Second, canary, []string{"a"})
	timeline.RecordRollout(11*time.Second, canary, []string{"a"})
	timeline.RecordRollout(30*time.Second, &order.Rollout{ID: 1, Status: order.Finished, Stage: order.Done}, nil)
	x := RolloutResult{ID: 1, Release: "1.1", Status: statusDone}
	x.Steps, x.Canaries = timeline.Rollout(1)
	require.Len(t, x.Steps, 2, "an unchanged state is recorded once")
	require.Equal(t, []string{"a"}, x.Canaries)

	r := &Report{Virtual: 60, Rollouts: []RolloutResult{x}, Switches: []Switch{{20, "a", "1.1", Committed}}}
	Analyze(r, Facts{
		Scenario: &scenario.Scenario{Operators: []scenario.Operator{{Name: "laptop"}}}, Expect: &scenario.Expect{}, Timeline: timeline,
		Targets: map[string]map[string]bool{"1.1": {"a": true}},
		Notes:   []Note{{12 * time.Second, "a", "crash", "", nil}, {14 * time.Second, "a", "boot", "", nil}, {15 * time.Second, "laptop", "boot", "", nil}},
	})
	require.Equal(t, []Leadership{{5, "a"}}, r.Leaders)
	require.Equal(t, []Outage{{"a", 12, 14}}, r.Outages)
	require.Equal(t, []string{"a"}, r.Rollouts[0].Restarted)
	require.Equal(t, []string{
		"1.1 is on all 1 robots after 10.0 s; the rollout ended after 20.0 s",
		"1.1 also reached these robots, which restarted during the rollout: a",
	}, r.Answers)
}
