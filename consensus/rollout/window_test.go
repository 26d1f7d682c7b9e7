package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/gossip/member"
)

const hours = 3600

// windowRig returns a swarm at WindowLevel whose plan has the canaries 5 and 6 and the given window,
// if any. Its time is Friday, 2027-01-15 08:00 UTC.
func windowRig(t *testing.T, text string) *rig {
	g := newRig(t, 10, 4, 1)
	g.at(WindowLevel)
	g.release("1.0", 1)
	g.plan.Choose(Choice{Generation: 1, First: setOf(5, 6)})
	if text != "" {
		w, err := window.Parse(text, time.Unix(g.now, 0))
		require.NoError(t, err)
		g.plan.Restrict(w)
	}
	return g
}

// staged logs that robots have staged the release, and report the given reason.
func (g *rig) staged(reason string, robots ...member.Index) {
	for _, i := range robots {
		require.NoError(g.t, g.observe(g.health(i, func(h *member.Health) { h.Phase, h.Reason = member.Staged, reason })))
	}
}

// idle lets time pass while the leader tries to advance, and some robots report a closed window.
func (g *rig) idle(seconds int64, waiting ...member.Index) {
	for end := g.now + seconds; g.now < end; {
		g.pass(min(1200, end-g.now))
		g.staged(ReasonWindowClosed, waiting...)
		_ = g.advance()
	}
}

func (g *rig) explains(want string) {
	g.t.Helper()
	require.Equal(g.t, "Rollout 1 (app 1.0): "+want, Explain(g.state.Order()))
}

// windowLog builds a level 6 log. The window opens, closes during a batch and opens again, and the plan
// expires while the window is closed.
func windowLog(t *testing.T) *rig {
	g := windowRig(t, "10:00-11:00 Europe/Berlin")
	g.plan.Expires = g.now + 26*hours + 600
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.idle(hours - 1)
	g.explains("canary: waiting for the update window, opens at Fri 2027-01-15 10:00 CET")
	require.True(t, subset(setOf(5, 6), g.state.Order().Rollout.Fetch), "the canaries may download")
	g.idle(1)
	g.explains("canary, updating robot 5, robot 6")

	g.pass(hours)
	require.NoError(t, g.observe(g.commits(600, 5)...))
	g.idle(1, 6)
	g.explains("canary: waiting for the update window, opens at Sat 2027-01-16 10:00 CET")
	g.now += 23*hours - 10 // the swarm is off
	g.staged("", 6)        // its clock is a little ahead
	require.ErrorIs(t, g.advance(), ErrNotYet)
	g.idle(9)
	g.explains("canary, updating robot 6")

	g.staged(ReasonWindowUnusable, 6)
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage, "the stage does not wait for an unusable window")
	g.idle(hours + 1200)
	return g
}

func TestWindowOfAReportComesFromItsCodeAtTheNewestLevel(t *testing.T) {
	h := member.Health{Phase: member.Staged}
	h.SetCause(cause.Text("x"))
	h.Reason = ReasonWindowClosed
	for level, want := range map[uint]bool{WindowLevel: true, IntermittentLevel: false} {
		blocked, _ := (&State{Level: level, Rollout: &Rollout{}}).windowState(&h)
		require.Equal(t, want, blocked, level)
	}
}

func TestOnlyARobotThatHasStagedTheReleaseWaitsForItsWindow(t *testing.T) {
	base := windowRig(t, "")
	require.NoError(t, base.apply(base.startOf("1.0")))
	require.NoError(t, base.advance())
	for name, change := range map[string]func(*member.Health){
		"staged":        func(*member.Health) {},
		"downloading":   func(h *member.Health) { h.Phase = member.Fetching },
		"other release": func(h *member.Health) { h.Release[0]++ },
	} {
		g := base.fork(t)
		require.NoError(t, g.observe(g.health(5, func(h *member.Health) {
			h.Phase, h.Reason = member.Staged, ReasonWindowClosed
			change(h)
		})))
		require.Equal(t, name == "staged", g.state.outsideWindow().Has(5), name)
	}
}

func TestPlanWindow(t *testing.T) { require.Equal(t, order.Expired, windowLog(t).state.Rollout.Status) }

func TestPlanWindowNeedsItsLevel(t *testing.T) {
	g := windowRig(t, "10:00-11:00 UTC")
	g.at(WindowLevel - 1)
	require.ErrorContains(t, g.apply(g.startOf("1.0")), "an update window requires feature level 6")
}

func TestOpeningTimeFollowsAMissedWindow(t *testing.T) {
	g := windowRig(t, "10:00-11:00 UTC")
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.advance())
	g.now += 24 * hours
	require.NoError(t, g.advance())
	g.explains("canary: waiting for the update window, opens at Sat 2027-01-16 10:00 UTC")
}

func TestStageWaitsForTheWindowsOfItsRobots(t *testing.T) {
	g := windowRig(t, "")
	g.check = false
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.advance())
	g.idle(2*g.plan.StallSeconds(), 5, 6)
	g.explains("canary: waiting for the update window of robot 5, robot 6")

	resumed := g.fork(t)
	require.NoError(t, resumed.apply(&Decision{Kind: KindIntent, Intent: resumed.intent(Intent{Verb: VerbResume, Rollout: 1})}))
	require.Empty(t, resumed.state.Rollout.Excused)

	g.staged("", 5, 6)
	require.NoError(t, g.advance())
	g.explains("canary, updating robot 5, robot 6")
	require.NoError(t, g.observe(g.commits(600, 5)...))
	g.idle(hours, 6)
	g.explains("canary: waiting for the update window of robot 6")
	require.Empty(t, g.state.Rollout.Deferrals.Missed)

	g.idle(hours)
	require.Equal(t, order.Wave, g.state.Rollout.Stage, "the stage does not wait for an offline robot")
}

func TestOnlyOpenWindowsCountTowardsAStall(t *testing.T) {
	g := windowRig(t, "08:00-13:00 UTC")
	g.check = false
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.advance())
	g.idle(26 * hours) // the canaries never report, and a stall takes 7.5 hours
	require.Equal(t, order.Running, g.state.Rollout.Status)
	g.idle(3*hours - 1200)
	require.Equal(t, ByStall, g.state.Rollout.Held)
}

func TestGroupWaitsForItsWindows(t *testing.T) {
	g := windowRig(t, "")
	g.check = false
	g.plan.Choose(Choice{Generation: 1, Together: setOf(8, 9)})
	require.NoError(t, g.apply(g.startOf("1.0")))
	for !g.state.Rollout.gathers() {
		g.pass(300)
		_ = g.observe(g.commits(1<<20, members(g.state.Rollout.Opened)...)...)
		require.NoError(t, g.advance())
	}
	g.idle(3*hours, 8, 9)
	g.staged("", 8, 9)
	_ = g.advance()
	require.True(t, g.state.Rollout.gathers(), "the install deadline starts when the windows open")
}

func TestPreviewCountsTheWindow(t *testing.T) {
	preview := func(days int64) (*Preview, error) {
		g := windowRig(t, "Mon 22:00-22:05 UTC")
		g.plan.Expires, g.plan.Release = g.now+days*24*hours, g.releases["1.0"].Ref()
		x, err := NewExtract(&g.plan, g.releases["1.0"], g.roster, g.state.Roster, g.state.Trust.Digest)
		require.NoError(t, err)
		return NewPreview(&g.plan, x, g.state.Electorate)
	}
	p, err := preview(60)
	require.NoError(t, err)
	require.Equal(t, (3*24+14)*time.Hour, p.Stages[0].Opens)
	require.Equal(t, (10*24+14)*time.Hour, p.Stages[1].Opens, "the canaries soak beyond the end of the window")
	require.NotContains(t, p.Warnings[len(p.Warnings)-1], "expire")

	p, err = preview(18)
	require.NoError(t, err)
	require.Contains(t, p.Warnings[len(p.Warnings)-1], "a missed update window can end the rollout")
	_, err = preview(14)
	require.ErrorContains(t, err, "the last robots can update after 18 days at the earliest, but the plan expires after 14 days")
}

// A restart of the node announces a shutdown. It must not let a stage pass on which later waves rely.
func TestRestartWhileWaitingForAWindow(t *testing.T) {
	g := windowRig(t, "")
	g.check = false
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.advance())
	for _, stage := range []order.Stage{order.Canary, order.Wave} {
		robots, wave := members(g.state.Rollout.cohort()), g.state.Rollout.Wave
		for range robots { // a stage may have several batches
			g.idle(1, members(intersect(g.state.Rollout.Opened, setOf(robots...)))...)
		}
		g.idle(hours, robots...)
		require.NotEmpty(t, minus(g.state.Rollout.all(), g.state.Rollout.Opened), "a later wave exists")
		for _, i := range robots {
			require.NoError(t, g.observe(g.health(i, func(h *member.Health) { h.Phase, h.Reason, h.Leaving = member.Staged, ReasonWindowClosed, true })))
		}
		g.idle(1200)
		g.idle(2*g.plan.StallSeconds(), robots...)
		r := g.state.Rollout
		require.Equal(t, []any{order.Running, stage, wave}, []any{r.Status, r.Stage, r.Wave})
		require.Contains(t, r.Reason, ReasonWindowClosed)

		g.staged("", robots...)
		for range 20 {
			if r = g.state.Rollout; r.Stage != stage || r.Wave != wave {
				break
			}
			_ = g.advance()
			g.pass(300)
			_ = g.observe(g.commits(1<<20, members(intersect(g.state.Rollout.Opened, setOf(robots...)))...)...)
		}
		require.NotEqual(t, []any{stage, wave}, []any{g.state.Rollout.Stage, g.state.Rollout.Wave})
	}
}

// Every robot has had its batch, but the wait for a window must still end with the plan.
func TestPlanExpiresWhileARobotWaitsForItsWindow(t *testing.T) {
	g := windowRig(t, "")
	g.plan.Choose(Choice{Generation: 1, First: setOf(5, 6), Only: setOf(5, 6)})
	g.plan.Expires, g.plan.BatchPermille = g.now+hours, 1000
	require.NoError(t, g.apply(g.startOf("1.0")))
	require.NoError(t, g.advance())
	require.NoError(t, g.observe(g.commits(600, 5)...))
	g.idle(hours, 6)
	g.explains("canary: waiting for the update window of robot 6")
	g.pass(1)
	require.Equal(t, order.Expired, g.state.Rollout.Status)
}
