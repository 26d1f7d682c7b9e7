package status

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/model"
)

// warned collects warnings as text.
type warned []string

func (w *warned) warn(on bool, code, next, format string, args ...any) added {
	if on {
		*w = append(*w, code+": "+fmt.Sprintf(format, args...)+" → "+next)
	}
	return added{}
}

// found returns the warnings that the condition with the given code finds on the robots.
func found(code string, o *order.Order, all []model.NodeView) (got warned) {
	c := newCheck(Input{Status: &model.Status{}, Order: o, Nodes: all}, func(*model.NodeView) bool { return true })
	c.condition = ConditionOf(code)
	c.condition.find(c)
	for _, w := range merge(c.Findings) {
		got.warn(true, w.Code, w.Next, "%s", w.Text)
	}
	return got
}

// reportsOf returns a robot's report about a release.
func reportsOf(runs, about string, phase, result, reason string) []model.ReportView {
	return []model.ReportView{{Component: "app", Running: model.ReleaseByRef("app", clustertest.Ref(runs, 1)), Release: model.ReleaseByRef("app", clustertest.Ref(about, 1)), Phase: phase, Result: result, Reason: reason}}
}

func TestUnhealthyRobotIsAWarning(t *testing.T) {
	ill := reportsOf("1.1.0", "1.1.0", "committed", "failed", "probe nav: no fix, since Jan 1 00:02 UTC")
	all := []model.NodeView{
		{ID: "r00", State: "dead", Reports: ill},
		{ID: "r01", State: "alive", Reports: ill},
		{ID: "r02", State: "alive", Reports: reportsOf("1.0.0", "1.1.0", "reverted", "failed", "did not start")},
		{ID: "r03", State: "suspect", Reports: ill},
		{ID: "r04", State: "alive", Reports: ill},
		{ID: "r05", State: "alive", Revoked: true, Reports: ill},
		{ID: "r06", State: "alive", Reports: reportsOf("1.1.0", "1.1.0", "committed", "good", "")},
	}
	const text = "ill: app 1.1.0 is unhealthy on r01: probe nav: no fix, since Jan 1 00:02 UTC"
	for name, tt := range map[string]struct {
		change func(*order.Order)
		next   string
	}{
		"on its way":         {clustertest.InStage(order.Running, order.Wave, "", 1), repairR01 + "run: starling rollout rollback 4"},
		"held":               {clustertest.InStage(order.Held, order.Wave, "", 1), "to continue: starling rollout resume 4; to roll back: starling rollout rollback 4"},
		"going back already": {clustertest.InStage(order.RollingOff, order.Wave, "", 1), "the robots roll back one after another; to follow the progress, run: starling watch"},
		"active": {func(o *order.Order) {
			o.Components[0].Active, o.Components[0].Previous = clustertest.Ref("1.1.0", 1), clustertest.Ref("1.0.0", 1)
		}, repairR01 + "run: starling rollback --to 1.0.0"},
		"nothing before it": {func(o *order.Order) { o.Components[0].Active = clustertest.Ref("1.1.0", 1) }, repairR01 + "ship a fix: starling ship PATH --version V"},
	} {
		t.Run(name, func(t *testing.T) {
			got := found("ill", clustertest.View(1, tt.change).Order, all)
			many := tt.next
			if name == "active" {
				many = "1.1.0 fails on many robots; to roll it back, run: starling rollback --to app/1.0.0; to find the cause, run: starling logs r01"
			}
			require.Equal(t, warned{text + "; also affected: r03, r04 → " + many}, got)
			got = found("ill", clustertest.View(1, tt.change).Order, all[:3]) // r02 has left the release
			require.Equal(t, warned{text + " → " + many}, got)
			got = found("ill", clustertest.View(1, tt.change).Order, all[:2])
			require.Equal(t, warned{text + " → " + tt.next}, got)
			got = found("ill", clustertest.View(1, tt.change).Order, all[5:])
			require.Empty(t, got)
		})
	}
}

// A robot that has rolled back from the active release causes a warning, even if no rollout is in
// progress and the robot now runs a blocked release.
func TestFailureOfTheActiveReleaseIsAWarning(t *testing.T) {
	o := clustertest.View(1, func(o *order.Order) { o.Components[0].Active = clustertest.Ref("1.0.0", 1) }).Order
	back := reportsOf("1.1.0", "1.0.0", "reverted", "failed", "probe nav: no fix")
	all := []model.NodeView{
		{ID: "r01", State: "dead", Reports: back},
		{ID: "r02", State: "alive", Reports: reportsOf("1.0.0", "1.1.0", "reverted", "failed", "did not start")}, // runs the active release
		{ID: "r03", State: "alive", Reports: back},
		{ID: "r04", State: "alive", Reports: back},
	}
	got := found("failed_active", o, all[:2])
	require.Empty(t, got)
	got = found("failed_active", o, all)
	require.Equal(t, warned{"failed_active: the active release app 1.0.0 failed on r03, which now runs 1.1.0: probe nav: no fix; also affected: r04 → " +
		"find the cause with: starling logs r03; after repairing the robot: starling node retry r03; if the release is at fault: starling ship PATH --version V"}, got)
}

// repairR01 starts the hint for a program that fails on r01.
const repairR01 = "find the cause (starling logs r01) and repair the robot; if the release is at fault, "

// Each failing component gets its own warning, because the causes are independent.
func TestEachComponentGetsItsOwnWarning(t *testing.T) {
	both := func(reason string) []model.ReportView {
		app := reportsOf("1.1.0", "1.1.0", "committed", "failed", reason)
		maps := reportsOf("1.1.0", "1.1.0", "committed", "failed", "no map")
		maps[0].Component = "maps"
		return append(app, maps...)
	}
	o := clustertest.View(1, func(o *order.Order) { o.Components[0].Active = clustertest.Ref("1.1.0", 1) }).Order
	got := found("ill", o, []model.NodeView{{ID: "r01", State: "alive", Reports: both("no fix")}, {ID: "r02", State: "alive", Reports: both("no camera")}})
	require.Equal(t, warned{
		"ill: app 1.1.0 is unhealthy on r01: no fix; also affected: r02 → " + repairR01 + "ship a fix: starling ship PATH --version V",
		"ill: maps 1.1.0 is unhealthy on r01: no map; also affected: r02 → " + repairR01 + "ship a fix: starling ship PATH --version V",
	}, got)
}

// The warning about a stalled rollout gives the cause, the duration and the next step.
func TestStalledRolloutIsAWarning(t *testing.T) {
	const (
		stands = "rollout_stands: Rollout 4 (app 1.1.0): wave"
		batch  = stands + ", updating r01, r02 (0 of 2 updated); no progress for "
		soaks  = stands + ", soaking (0 of 2 updated); no progress for "
		back   = "; to roll back: starling rollout rollback 4"
		verbs  = "; to continue without waiting: starling rollout resume 4" + back
	)
	r02 := model.NodeView{ID: "r02", Index: 2, Role: "robot", State: "alive", Reports: reportsOf("1.1.0", "1.1.0", "committed", "good", "")}
	fetching := reportsOf("1.0.0", "1.1.0", "fetching", "unknown", "")
	for _, tt := range []struct {
		name   string
		status order.Status
		stage  order.Stage
		closed bool // no batch is open
		still  time.Duration
		r01    model.NodeView
		want   string
	}{
		{"a batch has its time", order.Running, order.Wave, false, 9 * time.Minute, model.NodeView{State: "alive", Reports: reportsOf("1.0.0", "1.1.0", "staged", "unknown", "")}, ""},
		{"it waits for one that is off", order.Running, order.Wave, false, time.Minute, model.NodeView{State: "dead", SinceSeconds: 40}, "rollout_waits: rollout 4 (app 1.1.0) is waiting: r01 has been unreachable from op for 40s; the batch waits up to 2h, then continues without this robot → switch on the robot or check its network connection; it then updates automatically"},
		{"it waits for one without the component", order.Running, order.Wave, false, time.Minute, model.NodeView{ID: "r01", State: "alive", Reports: []model.ReportView{{Component: "maps"}}}, "rollout_waits: rollout 4 (app 1.1.0) is waiting: r01 has no component app; the batch waits up to 2h, then continues without this robot → " + missingComponentHint + "; or, to continue without this robot, run: starling rollout skip r01"},
		{"a robot is off", order.Running, order.Wave, false, 12 * time.Minute, model.NodeView{State: "left", SinceSeconds: 900}, batch + "12m; r01 was shut down 15m ago; the batch waits up to 2h, then continues without this robot → switch on the robot; it then updates automatically" + back},
		{"it is busy", order.Running, order.Wave, false, time.Hour, model.NodeView{State: "alive", Held: true, Reports: reportsOf("1.0.0", "1.1.0", "staged", "unknown", "")}, batch + "1h; r01 is waiting to update to 1.1.0: its update lock is locked → wait until the update lock is unlocked (the robot counts as busy, not as failed); for details, run on the robot: starling lock show" + back},
		{"its disk is full", order.Running, order.Wave, false, time.Hour, model.NodeView{State: "alive", Reports: reportsOf("1.0.0", "1.1.0", "fetching", "deferred", "12 bytes are free")}, batch + "1h; r01 is deferred: 12 bytes are free → if the problem persists, fix it on the robot, which retries within ten minutes; to continue without this robot, run: starling rollout skip r01" + back},
		{"it has no room", order.Running, order.Wave, false, time.Hour, model.NodeView{State: "alive", Reports: reportsOf("1.0.0", "1.1.0", "fetching", "deferred", "store: no space: free 9 MiB more")}, batch + "1h; r01 is deferred: not enough disk space: free 9 MiB more → " + freeSpaceHint + back},
		{"it fetches", order.Running, order.Wave, false, time.Hour, model.NodeView{State: "alive", Reports: fetching}, ""},
		{"a soak has its time", order.Running, order.Wave, true, 39 * time.Minute, model.NodeView{State: "dead"}, ""},
		{"out of reach while it is watched", order.Running, order.Wave, true, time.Minute, model.NodeView{State: "dead", Reports: r02.Reports}, "watch_waits: the soak time is not advancing, because r01 became unreachable without announcing a shutdown → switch the robot on, or move it into network range; to roll back: starling rollout rollback 4"},
		{"switched off while it is watched", order.Running, order.Wave, true, time.Minute, model.NodeView{State: "left", Reports: r02.Reports}, ""},
		{"out of reach after the commit", order.Running, order.Wave, true, 40 * time.Minute, model.NodeView{State: "dead", SinceSeconds: 60}, soaks + "40m; r01 has been unreachable from op for 1m → switch on the robot or check its network connection; it then updates automatically" + verbs},
		{"a report is to come", order.Running, order.HIL, true, time.Hour, r02, "rollout_stands: Rollout 4 (app 1.1.0): bench test, waiting for a signed result; no progress for 1h → starling bench run app/1.1.0; if you use another bench test, run: starling report sign --stage bench --by BENCH 1.1.0"},
		{"held", order.Held, order.Wave, true, 0, model.NodeView{}, "rollout_held: Rollout 4 (app 1.1.0): held in wave: r02 failed → to continue: starling rollout resume 4; to roll back: starling rollout rollback 4"},
		{"over", order.Finished, order.Done, true, time.Hour, model.NodeView{State: "dead"}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reason := ""
			if tt.status == order.Held {
				reason = "robot 2 failed"
			}
			v := clustertest.View(2, clustertest.InStage(tt.status, tt.stage, reason, 1, 2))
			if tt.closed {
				v.Order.Rollout.Open = nil
			}
			now := time.Now()
			v.Order.Time, v.Learnt = now.Add(-tt.still).Unix(), now.Add(-tt.still)
			n := snapshotOf(v)
			n.OperatorNode = true
			n.Plans[v.Order.Rollout.Plan] = &rollout.Plan{WaveGate: rollout.Gate{SoakSeconds: 1800}, InstallDeadlineSeconds: 7200}
			tt.r01.ID, tt.r01.Index, tt.r01.Role = "r01", 1, "robot"
			var got warned
			n.warnRollout(v, func() *model.Nodes { return &model.Nodes{Nodes: []model.NodeView{tt.r01, r02}} }, got.warn)
			if tt.want == "" {
				require.Empty(t, got)
				return
			}
			require.Equal(t, warned{tt.want}, got)
		})
	}
}

// After a power cut the soak time restarts, so the time without progress is not a stall.
func TestRestartedSoakTimeIsNoWarning(t *testing.T) {
	v := clustertest.View(2, clustertest.InStage(order.Running, order.Wave, "", 1, 2))
	v.Order.Rollout.Open = nil
	v.Learnt = time.Now().Add(-5 * time.Hour)
	v.Order.Time = v.Learnt.Unix()
	n := snapshotOf(v)
	n.OperatorNode = true
	n.Plans[v.Order.Rollout.Plan] = &rollout.Plan{WaveGate: rollout.Gate{SoakSeconds: 1800}}
	runs := reportsOf("1.1.0", "1.1.0", "committed", "good", "")
	all := &model.Nodes{Nodes: []model.NodeView{{ID: "r01", Index: 1, Role: "robot", State: "alive", Reports: runs}, {ID: "r02", Index: 2, Role: "robot", State: "alive", Reports: runs}}}
	for i := range member.Index(2) {
		n.Health.Merge(&member.Health{Robot: i + 1, Component: "app", Sequence: 1, Running: v.Order.Rollout.Release.Digest, Phase: member.Committed, Healthy: 16}, nil)
	}
	warns := func(on time.Duration) (got warned) {
		n.Started = time.Now().Add(-on)
		n.warnRollout(v, func() *model.Nodes { return all }, got.warn)
		return got
	}
	require.Empty(t, warns(39*time.Minute))
	require.Contains(t, fmt.Sprint(warns(41*time.Minute)), "no progress for 5h; wave soak: 0 of 2 robots healthy for 30m (r01: 16s so far, r02: 16s so far)")
	all.Nodes[0].State = "dead"
	require.Contains(t, fmt.Sprint(warns(time.Minute)), "r01 has been unreachable")
}

// Signing an order again, or receiving it late, does not count as progress.
func TestLastProgressIgnoresResignedOrders(t *testing.T) {
	n := snapshotOf(nil)
	o := clustertest.View(2, clustertest.InStage(order.Running, order.Wave, "", 1)).Order
	signed := time.Now().Add(time.Hour).Truncate(time.Second)
	o.Time = signed.Unix()
	p := &rollout.Plan{Created: time.Now().Add(-time.Hour).Unix()}
	require.Equal(t, signed, n.lastProgress(o, p), "nothing was heard of it")
	moved := time.Now()
	n.Events = []model.Event{
		{Time: moved, Kind: model.OrderEvent, Rollout: 4},
		{Time: moved.Add(time.Second), Kind: model.OrderEvent, Rollout: 3},
		{Time: moved.Add(time.Second), Kind: "phase", Rollout: 4},
	}
	require.Equal(t, moved, n.lastProgress(o, p))
	o.Time = moved.Add(-time.Minute).Unix()
	require.Equal(t, o.Time, n.lastProgress(o, p).Unix(), "this node was off")
	o.Time, p.Created = signed.Unix(), signed.Unix()
	require.Equal(t, signed, n.lastProgress(o, p), "the clock was wrong")
}

func TestWaveThatWaitsForDeferredRobotsIsAWarning(t *testing.T) {
	v := clustertest.View(2, clustertest.InStage(order.Running, order.Wave, "waits for robot 2"))
	v.Learnt = time.Now()
	v.Order.Time = v.Learnt.Unix()
	n := snapshotOf(v)
	n.OperatorNode, n.Plans[v.Order.Rollout.Plan] = true, &rollout.Plan{}
	var got warned
	n.warnRollout(v, func() *model.Nodes { return &model.Nodes{} }, got.warn)
	require.Len(t, got, 1)
	require.Regexp(t, `^rollout_waits: .*waits for r02 → .*rollout skip`, got[0])
}

func TestWarningForecastsTheEndOfADeadCanary(t *testing.T) {
	f := newFleet(order.Running, order.Canary)
	o, canary := f.View.Order, member.Set(nil).With(1)
	o.Level, o.Time, f.View.Learnt = order.Level, f.Now.Unix(), f.Now
	p := &rollout.Plan{Component: "app", Release: o.Rollout.Release, InstallDeadlineSeconds: 7200, SilenceDeadlineSeconds: 1800, Waves: []uint16{1000}, CanaryGate: rollout.Gate{OnFail: rollout.Revert}}
	f.Plans[o.Rollout.Plan] = p
	f.Members[1] = gossip.Member{Index: 1, State: gossip.Dead, Since: f.Now}
	f.report(1, member.ProgramRunning, member.Health{Running: release11, Release: release11, Phase: member.Trial})
	warning := func() model.Warning { return f.warningsOf("rollout_waits")[0] }
	const failed = "counts as failed at most 30m after its last report"
	require.Regexp(t, failed+"$", warning().Text, "without the voters' state, the consequence is unknown")
	require.Contains(t, warning().Next, "starling rollout skip r01")

	f.StateCopy = &rollout.State{Level: o.Level, Generation: o.Generation, OrderIndex: o.Index, Rollouts: o.Rollout.ID, Rollout: &rollout.Rollout{
		ID: o.Rollout.ID, Plan: *p, Status: order.Running, Stage: order.Canary, Cohorts: []member.Set{canary, nil}, Open: canary, Opened: canary,
	}}
	require.Contains(t, warning().Text, failed+", and 1.1.0 is then rolled back and blocked")
	f.StateCopy.Rollout.Plan.CanaryGate.OnFail = rollout.Hold
	require.Contains(t, warning().Text, failed+", and the rollout is then held")
	f.StateCopy.Rollout.Plan.CanaryGate.MaxFailures = 1
	require.Contains(t, warning().Text, failed+", which the plan tolerates")

	p.OnSilence = rollout.Hold
	require.Contains(t, warning().Text, "the stage waits until it is online")
}

func TestHintIsARollbackIfTheActiveReleaseFailsOnManyRobots(t *testing.T) {
	o := clustertest.View(1, func(o *order.Order) {
		o.Components[0].Active, o.Components[0].Previous = clustertest.Ref("1.1.0", 2), clustertest.Ref("1.0.0", 1)
	}).Order
	crashing := reportsOf("1.1.0", "1.1.0", "committed", "good", "")
	crashing[0].Program = member.ProgramCrashLooping
	for code, reports := range map[string][]model.ReportView{"failed_active": reportsOf("1.0.0", "1.1.0", "reverted", "failed", "no fix"), "keeps_ending": crashing} {
		hint := func(failing, robots int) string {
			all := make([]model.NodeView, robots)
			for i := range all {
				all[i] = model.NodeView{ID: member.ID(fmt.Sprint("r", i)), State: "alive", Reports: reportsOf("1.1.0", "1.1.0", "committed", "good", "")}
				if i < failing {
					all[i].Reports = reports
				}
			}
			return found(code, o, all)[0]
		}
		require.Contains(t, hint(2, 10), "→ 1.1.0 fails on many robots; to roll it back, run: starling rollback --to app/1.0.0", code)
		require.Contains(t, hint(2, 11), "→ find the cause", code)
		require.Contains(t, hint(1, 2), "→ find the cause", code)
	}
}
