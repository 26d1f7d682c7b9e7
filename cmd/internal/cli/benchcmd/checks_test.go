package benchcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
)

// A rollback blocks releases, so robots outside the bench that run one of them would roll back too.
func TestBenchRefusesARollbackThatAffectsOtherRobots(t *testing.T) {
	name := func(version string, counter uint64) *node.ReleaseName {
		return &node.ReleaseName{Component: "app", Version: version, Counter: counter, Digest: manifest.Sum([]byte(version))}
	}
	active, between, tried := name("1.4", 1), name("1.4.9", 2), name("1.5", 3)
	was := func(r *node.ReleaseName, status, stage string) []node.RolloutView {
		return []node.RolloutView{{ID: 2, Release: *r, Status: status, Stage: stage}}
	}
	for what, c := range map[string]struct {
		runs    *node.ReleaseName // nil if the robot has not reported
		role    string
		awaited bool // the robot has restarted, and has reported only on another component
		history []node.RolloutView
		refused string
	}{
		"runs what is active":            {runs: active, history: was(between, "superseded", "canary")},
		"was meant to keep a newer one":  {runs: between, history: was(between, "done", "done")},
		"is on the bench":                {runs: tried, role: "hil"},
		"is off, and had nothing newer":  {history: was(tried, "reverted", "hil")},
		"has it from a rollout for some": {runs: tried, history: was(tried, "done", "done"), refused: "runs 1.5"},
		"has one that was replaced":      {runs: between, history: was(between, "superseded", "canary"), refused: "runs 1.4.9"},
		"is off, and may have that":      {history: was(between, "expired", "wave"), refused: "may run 1.4.9"},
		"has just restarted":             {awaited: true, history: was(between, "expired", "wave"), refused: "may run 1.4.9"},
	} {
		n := node.NodeView{ID: "r01", Role: "robot", Labels: map[string]string{"role": c.role}}
		if c.runs != nil {
			n.Reports = []node.ReportView{{Component: "app", Running: c.runs}}
		}
		if c.awaited {
			n.Reports, n.AwaitedReports = []node.ReportView{{Component: "maps"}}, []string{"app"}
		}
		b := &benchRun{component: "app", release: &manifest.Release{Component: "app", Version: "1.5"}}
		err := b.checkOthersUnaffected([]node.NodeView{n}, c.history, tried.Ref(), []manifest.Ref{between.Ref(), tried.Ref()})
		if c.refused == "" {
			require.NoError(t, err, what)
		} else {
			require.ErrorContains(t, err, c.refused, what)
		}
	}
}
