package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/model"
)

func TestAnUntrustedClockIsOneWarning(t *testing.T) {
	f := configuredFleet()
	h := committedOn(release10)
	h.Reason = "no update window can open: the clock is not synchronized"
	f.reportOn("app", member.ProgramRunning, h)
	f.reportOn(fleetconfig.Component, member.ProgramRunning, h)
	w := f.warningsOf("window_unusable")
	require.Len(t, w, 1)
	require.Equal(t, "r01 cannot keep to an update window: the clock is not synchronized", w[0].Text)
	require.Contains(t, w[0].Next, "restart starlingd")
}

func TestAClosedWindowIsExplainedOnce(t *testing.T) {
	f := newFleet(order.Running, order.Canary)
	f.reportOn("app", member.ProgramRunning, member.Health{
		Release: f.View.Order.Rollout.Release.Digest, Running: release10, Phase: member.Staged, Reason: rollout.WindowReason(f.Now),
	})
	x := f.explain(t, "r01")
	require.Equal(t, []string{"window", "nothing", ""}, []string{x.Code, x.Next, x.Until})
}

func TestAWeekOfClosedWindowsIsAWarning(t *testing.T) {
	const day = 24 * time.Hour
	waiting := func() *fleet {
		f := newFleet(order.Running, order.Canary)
		f.View.Learnt = time.Now()
		r := f.View.Order.Rollout
		r.Open, r.Reason, f.View.Order.Time = nil, rollout.ReasonWindowClosed+" of robot 1", f.View.Now().Unix()
		f.Plans = map[manifest.Digest]*rollout.Plan{r.Plan: {}}
		return f
	}
	for days, warnings := range map[time.Duration]int{6: 0, 8: 1} {
		f := waiting()
		event := func(age time.Duration, code cause.Code) model.Event {
			return model.Event{Kind: model.OrderEvent, Rollout: 4, Time: f.View.Now().Add(-age), Cause: &cause.Cause{Code: code}}
		}
		f.Events = []model.Event{
			event(10*day, cause.RolloutAwaitsRobotWindows), event(9*day, ""), event(days*day, cause.RolloutAwaitsRobotWindows),
			event(2*day, cause.RolloutAwaitsWindow), event(day, cause.RolloutAwaitsRobotWindows),
		}
		require.Len(t, f.warningsOf("rollout_stands"), warnings, "from the history, after %d days", days)

		f = waiting()
		f.State = &rollout.State{Clock: 1 + int64(days*day/time.Second), Rollout: &rollout.Rollout{ID: 4, WindowWaitAt: 1}}
		var got warned
		f.warnRollout(f.View, f.Nodes, got.warn)
		require.Len(t, got, warnings, "from a voter's state, after %d days", days)
		if warnings > 0 {
			require.Contains(t, got[0], "update window of r01")
		}
	}
}
