package status

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/model"
)

var release10, release11 = clustertest.Ref("1.0.0", 1).Digest, clustertest.Ref("1.1.0", 2).Digest

// A fleet is the operator's snapshot of two online voters during a rollout of 1.1.0.
type fleet struct {
	*Snapshot
	sequence uint64
}

func newFleet(s order.Status, stage order.Stage) *fleet {
	v := clustertest.View(2, clustertest.InStage(s, stage, "", 1, 2))
	f := &fleet{Snapshot: snapshotOf(v)}
	f.OperatorNode, f.LeftUnheard = true, func(member.Index) bool { return false }
	f.Members = map[member.Index]gossip.Member{1: {Index: 1, State: gossip.Alive}, 2: {Index: 2, State: gossip.Alive}}
	return f
}

func (f *fleet) report(robot member.Index, state member.ProgramState, h member.Health) {
	f.sequence++
	h.Robot, h.Sequence, h.Component = robot, f.sequence, "app"
	h.SetProgram(state)
	f.Health.Merge(&h, nil)
}

func (f *fleet) explain(t *testing.T, robot string) *model.Explanation {
	x, err := f.Explain(robot)
	require.NoError(t, err)
	return x
}

func committedOn(d manifest.Digest) member.Health {
	return member.Health{Release: d, Running: d, Phase: member.Committed, Result: member.Good}
}

// The soak time of an earlier stage's robots is not what a wave of deferred robots waits for.
func TestWaveOfDeferredRobotsDoesNotWaitForSoakTime(t *testing.T) {
	f := newFleet(order.Running, order.Wave)
	r := f.View.Order.Rollout
	r.Open, r.Reason = nil, "no robot of this stage has updated yet; waiting for robot 2 (deferred)"
	f.Plans = map[manifest.Digest]*rollout.Plan{r.Plan: {WaveGate: rollout.Gate{SoakSeconds: 1800}}}
	f.report(1, member.ProgramRunning, committedOn(release11))
	f.report(2, member.ProgramRunning, committedOn(release10))
	require.Contains(t, f.waits(f.View)[0].String(), "no robot of this stage has updated yet; waiting until a deferred robot is ready")
}

func TestRollbackNamesTheVoterThatIsNext(t *testing.T) {
	f := newFleet(order.Reverted, order.Done)
	f.report(1, member.ProgramRunning, committedOn(release11))
	f.report(2, member.ProgramRunning, committedOn(release11))
	require.Equal(t, "voters update one at a time to keep the quorum (next: r01, r02 in any order)", f.waits(f.View)[0].Reason)

	f.report(2, member.ProgramStarting, member.Health{Release: release10, Running: release10, Phase: member.Trial})
	require.Equal(t, "voters update one at a time to keep the quorum (r02 now, then r01)", f.waits(f.View)[0].Reason)
	x := f.explain(t, "r01")
	require.Equal(t, "r01 is waiting to update to 1.0.0: voters update one at a time, and r02 is updating now", x.Text)
	require.Contains(t, x.Until, "r02 has passed or failed its health check")

	locked := committedOn(release11)
	locked.Held = true
	f.report(1, member.ProgramRunning, locked)
	f.report(2, member.ProgramRunning, committedOn(release10))
	require.Equal(t, "the update lock is locked on r01; waiting until the lock is released", f.waits(f.View)[0].String())

	f.report(1, member.ProgramRunning, committedOn(release10))
	require.Empty(t, f.waits(f.View))
}

func TestARobotThatRollsBackIsNotCalledUpdating(t *testing.T) {
	f := newFleet(order.Reverted, order.Done)
	f.report(1, member.ProgramDown, member.Health{Release: release11, Running: release10, Phase: member.Reverting})
	f.report(2, member.ProgramRunning, committedOn(release10))
	require.Equal(t, "still rolling back: r01; waiting until each robot runs its rollback target", f.waits(f.View)[0].String())
}

func TestEachWaitOfARolloutHasAReasonAndAnEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(order.Running, order.Canary)
		r := f.View.Order.Rollout
		f.Plans[r.Plan] = &rollout.Plan{MinHealthySeconds: 60, InstallDeadlineSeconds: 1800, CanaryGate: rollout.Gate{SoakSeconds: 600}}
		waits := func(want string) model.Wait {
			t.Helper()
			w := f.waits(f.View)[0]
			require.Equal(t, want, w.String())
			require.Contains(t, f.explain(t, "").Details, want)
			return w
		}
		waits("batch 1 is updating (r01, r02); waiting until each robot has been healthy for 1m (a robot that has not activated the release within 30m is deferred)")

		r.Open = nil
		soaking := committedOn(release11)
		soaking.Healthy = 100
		f.report(1, member.ProgramRunning, soaking)
		f.report(2, member.ProgramRunning, member.Health{Release: release11, Running: release10, Phase: member.Staged, Result: member.Deferred})
		const soak = "canary soak; waiting until each updated robot has been healthy for 10m"
		require.Equal(t, 500*time.Second, waits(soak).Ends.Sub(f.Now))
		f.report(1, member.ProgramStopped, soaking)
		require.Zero(t, waits(soak).Ends, "a stopped program gains no soak time")

		soaking.Healthy = 600
		f.report(1, member.ProgramRunning, soaking)
		waits("deferred: r02; waiting until the deferred robots are ready, the plan expires, or an operator runs: starling rollout skip ROBOT")

		r.Status = order.Held
		waits("the rollout is held; waiting until an operator resumes it or rolls it back")
		r.Reason = "paused by the operator: wind"
		waits("the rollout is paused; waiting until an operator resumes it or rolls it back")
		delete(f.Members, 2)
		waits("no quorum: 1 of 2 voters reachable, 2 needed; waiting until enough voters are online, or an operator runs: starling voters set laptop")
	})
}

func TestInstalledIsNotRunning(t *testing.T) {
	f := newFleet(order.Finished, order.Done)
	f.View.Order.Components[0].Active = clustertest.Ref("1.1.0", 2)
	counts := func() []int {
		c, _ := f.countRollout(f.View, f.View.Order.Rollout)
		return []int{c.Committed, c.Offline, c.NotRunning, c.Unknown}
	}
	looping := committedOn(release11)
	looping.Reason = "its program keeps ending: exit status 9"
	f.report(1, member.ProgramCrashLooping, looping)
	require.Equal(t, []int{0, 0, 1, 1}, counts())
	require.Regexp(t, `^r01 has \w+ installed, but the program is crash-looping: exit status 9$`, f.explain(t, "r01").Text)

	require.Contains(t, f.explain(t, "r01").Next, "(starling logs r01) and repair the robot")

	f.report(1, member.ProgramDown, member.Health{Release: release11, Running: release10, Phase: member.Reverted, Result: member.Failed, Reason: "exit status 42"})
	x := f.explain(t, "r01")
	require.Regexp(t, `^r01 failed to update to \w+ \(exit status 42\), and \w+ is also down$`, x.Text)
	require.Contains(t, x.Next, "starling node retry r01")

	f.report(2, member.ProgramRunning, committedOn(release11))
	f.Members[2] = gossip.Member{Index: 2, State: gossip.Dead}
	require.Equal(t, []int{1, 1, 0, 0}, counts())
	require.Regexp(t, `^had \w+ installed at its last report$`, f.Nodes().Nodes[2].Reports[0].Describe())
}

func TestShortenedCauseNamesTheCommandThatShowsIt(t *testing.T) {
	f := newFleet(order.Finished, order.Done)
	short := shorten(strings.Repeat("no lidar ", 20))
	f.report(1, member.ProgramRunning, member.Health{Running: release10, Reason: short, Metrics: []member.Metric{{Name: "cause", Value: 1}}})
	f.report(2, member.ProgramRunning, member.Health{Running: release10, Reason: short}) // an older build
	f.Members[1] = gossip.Member{Index: 1, State: gossip.Dead}
	all := f.Nodes().Nodes
	require.True(t, all[1].Reports[0].Shortened)
	require.Equal(t, short+" [shortened; when r01 is online, run: starling node show r01]", all[1].Reports[0].Reason)
	require.Equal(t, short+" [shortened; see: starling logs r02]", all[2].Reports[0].Reason)

	f.View.Order.Rollout.Reason = "canary failed: 1 of 1 robots failed (limit 0): robot 1: " + short
	require.Contains(t, f.explain(t, "").Text, "r01: "+short+" [shortened; ")
}

func TestMissingReportIsNotAFinding(t *testing.T) {
	x := newFleet(order.Finished, order.Done).explain(t, "r01")
	require.Equal(t, "the state of r01 is unknown: op has not received a report from it yet", x.Text)
	require.Equal(t, "try again in a minute; if no report arrives, run on r01: sudo starling status", x.Next)
}

// warningsOf returns the status warnings with the given code.
func (f *fleet) warningsOf(code string) []model.Warning {
	return slices.DeleteFunc(f.Status(&Machine{}).Warnings, func(w model.Warning) bool { return w.Code != code })
}

func TestRepairedCrashLoopIsNoWarning(t *testing.T) {
	f := newFleet(order.Finished, order.Done)
	f.View.Order.Components[0].Active = clustertest.Ref("1.1.0", 2)
	h := committedOn(release11)
	h.Result, h.Reason = member.Failed, "crash loop, 5 exits: exit status 3"
	f.report(1, member.ProgramRunning, h)
	require.Empty(t, f.warningsOf("ill"))
	require.Equal(t, "stays", f.explain(t, "r01").Code)

	f.report(1, member.ProgramUnhealthy, h) // it runs again, but fails a probe or a threshold
	require.Len(t, f.warningsOf("ill"), 1)
	require.Equal(t, "ill", f.explain(t, "r01").Code)

	h.Reason = "probe nav: no fix"
	f.report(1, member.ProgramRunning, h) // as inferred for an older build
	require.Len(t, f.warningsOf("ill"), 1)
}

func TestShortenedCauseInTheHistoryIsMarked(t *testing.T) {
	const mark = " [shortened; when the robot is online, run on the operator's laptop: starling logs ROBOT]"
	const rest = "; the release that it replaced is rolled back too"
	quote := shorten(strings.Repeat("no lidar ", 20))
	why := "canary failed: r01: " + quote
	f := newFleet(order.Finished, order.Done)
	f.View.Order.Components = append(f.View.Order.Components, order.Component{Name: "arm"})
	f.View.Order.Rollouts = 3
	f.Events = []model.Event{{
		Time: f.Now, Kind: model.OrderEvent, Rollout: 3, Component: "arm", Release: "2.0", Status: order.Reverted.String(), Reason: why + rest, Text: why + rest,
		Cause: &cause.Cause{Code: cause.RolloutGateFailed, Robots: []string{"r01"}, Detail: quote},
	}}
	d, err := f.Rollout(3)
	require.NoError(t, err)
	require.Equal(t, why+mark+rest, d.Reason)
	require.Equal(t, why+mark+rest, d.Events[0].Text)

	const want = "rollout 3 (arm 2.0) was rolled back automatically: "
	s := f.Status(&Machine{})
	i := slices.IndexFunc(s.Warnings, func(w model.Warning) bool { return strings.HasPrefix(w.Text, want) })
	require.Equal(t, want+why+mark+rest, s.Warnings[i].Text)
	alerts := Evaluate(Input{Now: f.Now, Status: s, Order: f.View.Order, Events: f.Events, Monitor: &Monitor{Rules: []string{ConditionOf(s.Warnings[i].Code).Rule}}})
	require.Equal(t, s.Warnings[i].Text, alerts.Findings[0].Text)
}

func TestRollbackNamesBlockedRobotsAndItsDeadline(t *testing.T) {
	f := newFleet(order.RollingOff, order.Wave)
	f.Plans[f.View.Order.Rollout.Plan] = &rollout.Plan{SilenceDeadlineSeconds: 1800}
	locked, stopped := committedOn(release11), committedOn(release11)
	locked.Held, stopped.Result = true, member.Deferred
	f.report(1, member.ProgramRunning, locked)
	f.report(2, member.ProgramStopped, stopped)
	require.Equal(t, "the update lock is locked on r01, and the program was stopped manually on r02; "+
		"waiting until the lock is released, and the program is started, or the rollback has lasted 30m (these robots then roll back later)",
		f.Status(&Machine{}).Waits[0].String())
}

func TestRetryHintWaitsForAnOpenRollout(t *testing.T) {
	const want = "after rollout 4 has completed: starling node retry r01"
	f := newFleet(order.Held, order.Wave)
	f.report(1, member.ProgramDown, member.Health{Release: release11, Running: release10, Phase: member.Reverted, Result: member.Failed})
	require.Contains(t, f.warningsOf("both_fail")[0].Next, want)
	require.Contains(t, f.explain(t, "r01").Next, want)
}

func TestFinalSoakTimeHasItsOwnName(t *testing.T) {
	f := newFleet(order.Running, order.Soak)
	r := f.View.Order.Rollout
	r.Open, f.Plans[r.Plan] = nil, new(rollout.DefaultPlan())
	require.Equal(t, "final soak", f.waits(f.View)[0].Reason)
}

func shorten(text string) string {
	short, _ := legacy.ShortReportText(cause.Text(text))
	return short
}

func TestAReportFromBeforeARolloutDoesNotProveItsRollback(t *testing.T) {
	f := newFleet(order.Reverted, order.Done)
	r := f.View.Order.Rollout
	r.Start, f.Started = 5, f.Now.Add(-time.Hour)
	f.Release = func(manifest.Digest) *manifest.Release { return &manifest.Release{Variants: []manifest.Variant{{}}} }
	f.Plans = map[manifest.Digest]*rollout.Plan{r.Plan: {Created: f.Started.Unix() - 60}}
	f.report(1, member.ProgramRunning, committedOn(release10))
	f.report(2, member.ProgramRunning, committedOn(release10))
	delete(f.Members, 2)
	require.Equal(t, []string{"r02"}, f.rolloutOf(f.View).Missing)
	require.Contains(t, f.rolloutOf(f.View).Text, "may still be")

	f.Plans[r.Plan].Created = f.Now.Unix()
	require.Empty(t, f.rolloutOf(f.View).Missing, "this node would have received a report")
}
