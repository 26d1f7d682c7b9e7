package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A robot's text appears in its report, and in the reason of the rollout that the failure has ended.
func TestOutputOfAProgramChangesNoWarning(t *testing.T) {
	warnings := func(output string) (codes []string) {
		f := newFleet(order.Reverted, order.Canary)
		f.View.Order.Time, f.View.Order.Components = f.Now.Unix(), []order.Component{{Name: "app"}}
		h := member.Health{Release: release11, Running: release10, Phase: member.Reverted, Result: member.Failed}
		h.SetCause(cause.Text(output))
		f.report(1, member.ProgramRunning, h)
		f.View.Order.Rollout.Reason = "canary failed: 1 of 1 robots failed (limit 0): robot 1: " + h.Reason
		s := f.Status(&Machine{})
		for _, w := range s.Warnings {
			codes = append(codes, w.Code)
		}
		alerts := Evaluate(Input{Now: f.Now, Status: s, Order: f.View.Order, Monitor: &Monitor{Rules: []string{"rollback"}}})
		require.Len(t, alerts.Findings, 1, output)
		return append(codes, f.explain(t, "r01").Code)
	}
	want := warnings("no lidar")
	for _, output := range []string{
		"rolled back by the operator", "rolled back by the operator: by mistake", "stopped by hand: systemctl start nav", "out of inodes",
		"its disk takes nothing: x", "has changed its own image: x", "a former component still runs: x", "update window unusable: x",
	} {
		require.Equal(t, want, warnings(output), output)
	}
}
