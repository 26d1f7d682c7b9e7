package viewmodel

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/update"
)

var noon = time.Date(2026, 6, 3, 12, 0, 0, 0, time.UTC)

func named(version string) *node.ReleaseName {
	return &node.ReleaseName{Component: "app", Version: version, Digest: manifest.Sum([]byte(version))}
}

// says returns the report of a robot that runs one version and is in a phase of updating to
// another.
func says(runs, phase, about string) node.ReportView {
	return node.ReportView{Component: "app", Running: named(runs), Release: named(about), Phase: phase}
}

// lookAt returns the responses for rollout 2 of 1.1 in its first wave, the given seconds after
// noon. The robots a, b, … have sent the given reports.
func lookAt(seconds int, reports ...node.ReportView) *Responses {
	now := noon.Add(time.Duration(seconds) * time.Second)
	l := &Responses{
		Status: &node.Status{Time: now, Swarm: "orchard", Self: node.Self{ID: "laptop"}, Rollout: &node.RolloutView{
			ID: 2, Component: "app", Release: *named("1.1"), Plan: "p", Status: "running", Stage: "wave", Wave: 1, Text: "it goes", Counts: &node.RolloutCounts{Robots: len(reports)},
		}},
		Nodes: &node.Nodes{Time: now},
	}
	for i, r := range reports {
		r.AgeSeconds += int64(seconds)
		l.Nodes.Nodes = append(l.Nodes.Nodes, node.NodeView{
			ID: member.ID(rune('a' + i)), Index: member.Index(i), Role: "robot", State: "alive", SinceSeconds: int64(seconds), Reports: []node.ReportView{r},
		})
	}
	return l
}

func TestRobotMarksAndTexts(t *testing.T) {
	with := func(r node.ReportView, result string) node.ReportView { r.Result = result; return r }
	for name, c := range map[string]struct {
		report node.ReportView
		state  string
		mark   Mark
		text   string
	}{
		"runs it":                {says("1.1", "committed", "1.1"), "alive", Done, "runs 1.1"},
		"has not had its turn":   {says("1.0", "committed", "1.0"), "alive", Idle, "runs 1.0"},
		"on trial":               {says("1.1", "trial", "1.1"), "alive", Busy, "has 1.1 on trial"},
		"ready":                  {says("1.0", "staged", "1.1"), "alive", Waiting, "is ready to activate 1.1"},
		"deferred":               {with(says("1.0", "fetching", "1.1"), "deferred"), "alive", Waiting, "is downloading 1.1"},
		"failed with it":         {with(says("1.0", "reverted", "1.1"), "failed"), "alive", Failed, "failed to update to 1.1 and runs 1.0"},
		"failed with an earlier": {with(says("1.0", "reverted", "0.9"), "failed"), "alive", Idle, "failed to update to 0.9 and runs 1.0"},
		"ill with its own":       {with(says("1.0", "committed", "1.0"), "failed"), "alive", Failed, "runs 1.0, which is unhealthy"},
		"dead":                   {says("1.1", "committed", "1.1"), "dead", Offline, "is offline"},
		"off":                    {says("1.1", "committed", "1.1"), "left", Offline, "is shut down"},
	} {
		l := lookAt(0, c.report)
		l.Nodes.Nodes[0].State = c.state
		m := BuildFrame(l, nil).Members[0]
		require.Equal(t, []any{c.mark, c.text}, []any{m.Mark, m.Text}, name)
	}
}

func TestStagesShowTheEndOfTheirSoakTime(t *testing.T) {
	well := func(seconds uint32) node.ReportView {
		r := says("1.1", "committed", "1.1")
		r.HealthySeconds = seconds
		return r
	}
	l := lookAt(10, well(500), well(20), well(40), says("1.0", "staged", "1.1"))
	l.Status.Rollout.Counts.Committed = 3
	course := &node.Course{ToldBy: "a", Stages: []node.CourseStage{
		{Stage: "canary", Robots: []string{"a"}, SoakSeconds: 3600, ExposureSeconds: 5400},
		{Stage: "wave", Wave: 1, Robots: []string{"b", "c"}, SoakSeconds: 60, MayFail: 1},
		{Stage: "wave", Wave: 2, Robots: []string{"d"}},
	}}
	require.Len(t, BuildFrame(l, nil).Head.Rollouts[0].Stages, 1, "without a course only the open stage is known")

	l.Courses = map[uint64]*node.Course{2: course}
	r := BuildFrame(l, nil).Head.Rollouts[0]
	require.Equal(t, []int{4, 4, 3}, []int{r.Robots, r.Fetched, r.Run})
	require.Equal(t, []Mark{Done, Busy, Idle}, []Mark{r.Stages[0].Mark, r.Stages[1].Mark, r.Stages[2].Mark})
	require.Equal(t, "soak 1h each, 1h30m total, no failures allowed", r.Stages[0].Rule)
	require.Equal(t, noon.Add(40*time.Second), r.Stages[1].SoakEnds, "b had been well for 20 s at noon")

	course.Stages[1].ExposureSeconds = 260
	require.Equal(t, noon.Add(100*time.Second), BuildFrame(l, nil).Head.Rollouts[0].Stages[1].SoakEnds, "two share the 200 s that lacked at noon")

	l.Status.Rollout.Status = "held"
	require.Zero(t, BuildFrame(l, nil).Head.Rollouts[0].Stages[1].SoakEnds)
}

func TestOutdatedExplanationIsOmitted(t *testing.T) {
	l := lookAt(0)
	l.Explain = &node.Explanation{Rollout: 2, Text: "it goes", Details: []string{"a is on trial"}}
	require.Equal(t, []string{"a is on trial"}, BuildFrame(l, nil).Head.Rollouts[0].Details)
	l.explained = stepOf(l.Status.Rollout)
	l.Status.Rollout.Text = "it goes (2 of 6 updated)"
	require.NotEmpty(t, BuildFrame(l, nil).Head.Rollouts[0].Details, "progress within a step keeps the explanation")
	l.Status.Rollout.Status = "done"
	require.Empty(t, BuildFrame(l, nil).Head.Rollouts[0].Details)
}

func TestDiffContainsOnlyChanges(t *testing.T) {
	old := says("1.0", "committed", "1.0")
	first := BuildFrame(lookAt(0, old, old), nil)
	aged := lookAt(5, old, old)
	aged.Nodes.Time = aged.Nodes.Time.Add(1100 * time.Millisecond) // ages are whole seconds
	second := BuildFrame(aged, first)
	require.True(t, Diff(first, second).empty())

	third := BuildFrame(lookAt(6, old, says("1.0", "fetching", "1.1")), second)
	change := Diff(second, third)
	require.Equal(t, third.Members[1:], change.Members)
	require.Equal(t, third, change.Apply(second))
	require.Equal(t, []Event{{Time: third.Time, Kind: KindRobot, Member: "b", Mark: Busy, Text: "b is downloading 1.1"}}, DeriveEvents(second, third))

	revoked := lookAt(7, old, old)
	revoked.Nodes.Nodes[0].Revoked = true
	fourth := BuildFrame(revoked, third)
	require.Equal(t, fourth, Diff(third, fourth).Apply(third))
	require.Nil(t, fourth.Member("a"))
}

func TestStaleFrameShowsItsAge(t *testing.T) {
	seen := BuildFrame(lookAt(0), nil)
	lost := MarkStale(MarkStale(seen, noon.Add(time.Second), "no agent"), noon.Add(time.Minute), "no agent")
	require.Equal(t, noon, lost.Head.StaleSince)
	require.Equal(t, "no data from this time on: no agent", DeriveEvents(seen, lost)[0].Text)
	require.Equal(t, "receiving data from laptop after a gap of 1m30s", DeriveEvents(lost, BuildFrame(lookAt(90), lost))[0].Text)
}

func TestPollingIntervalFollowsTheMembersState(t *testing.T) {
	l := lookAt(0, says("1.0", "committed", "1.0"), says("1.0", "fetching", "1.1"), says("1.0", "committed", "1.0"), says("1.0", "fetching", "1.1"))
	l.Nodes.Nodes[2].State, l.Nodes.Nodes[3].Metered = "dead", true
	f, p := BuildFrame(l, nil), intervalsFor("mesh")
	asked, times := map[string]lastQuery{}, map[string]int{}
	for now := noon; now.Before(noon.Add(10 * time.Minute)); now = now.Add(p.any) {
		if m := overdue(f, asked, p, now); m != nil {
			asked[m.Name] = lastQuery{now, m.Text}
			times[m.Name]++
		}
	}
	require.InDelta(t, 20, times["a"], 2, "at rest, twice a minute")
	require.InDelta(t, 57, times["b"], 3, "busy, every ten seconds")
	require.Zero(t, times["c"], "away")
	require.Equal(t, 1, times["d"], "metered")
}

func TestMarksFollowTheActiveReleaseWithoutARollout(t *testing.T) {
	l := lookAt(0, says("1.0", "committed", "1.0"), says("1.1", "committed", "1.1"), says("0.9", "staged", "1.0"))
	l.Status.Rollout, l.Status.Components = nil, []node.SwarmComponent{{Name: "app", Active: named("1.0")}}
	all := BuildFrame(l, nil).Members
	require.Equal(t, []Mark{Done, Idle, Waiting}, []Mark{all[0].Mark, all[1].Mark, all[2].Mark})
}

func TestRepeatedPermissionRequestsAddNoEvents(t *testing.T) {
	staged := BuildFrame(lookAt(0, says("1.0", "staged", "1.1")), nil)
	armed := BuildFrame(lookAt(1, says("1.0", "armed", "1.1")), staged)
	require.Empty(t, DeriveEvents(staged, armed))
	require.Len(t, DeriveEvents(armed, BuildFrame(lookAt(2, says("1.1", "trial", "1.1")), armed)), 1)
}

func TestOnlyMembersAreQueried(t *testing.T) {
	cl := api.Dial(filepath.Join(t.TempDir(), "none.sock"))
	defer cl.Close()
	w := &Watcher{client: cl, frame: BuildFrame(lookAt(0, says("1.0", "committed", "1.0")), nil)}
	w.QueryMember(t.Context(), "a")
	w.QueryMember(t.Context(), "made-up")
	require.Contains(t, w.look.OwnErrors, "a")
	require.Len(t, w.look.OwnErrors, 1)
}

func TestOnlyRunningProgramsAreCounted(t *testing.T) {
	dead := says("1.1", "committed", "1.1")
	dead.Program, dead.ProgramCause = member.ProgramCrashLooping, "exit status 3"
	l := lookAt(0, says("1.1", "committed", "1.1"), dead, node.ReportView{})
	l.Nodes.Nodes[2].Reports, l.Status.Rollout.Counts.Unknown = nil, 1
	f := BuildFrame(l, nil)
	r := f.Head.Rollouts[0]
	require.Equal(t, "1/3 updated, 1 unknown", FormatRunning(r.Run, r.Unknown, r.Robots))
	require.Equal(t, Failed, f.Members[1].Mark)
	require.Equal(t, "has 1.1 installed, but the program is crash-looping: exit status 3", f.Members[1].Text)
}

func TestPastRolloutsAreBoundedAndExcludeTheCurrent(t *testing.T) {
	l := lookAt(0)
	require.Empty(t, BuildFrame(l, nil).Head.Past)
	const newest = maxPast + 5
	l.Status.Rollout.ID, l.Rollouts, l.Started = newest, &node.Rollouts{}, map[uint64]time.Time{newest - 1: noon}
	for id := uint64(newest); id > 0; id-- {
		l.Rollouts.Rollouts = append(l.Rollouts.Rollouts, node.RolloutView{ID: id, Component: "app", Release: *named("0.9"), Status: "reverted", Text: "it failed"})
	}
	past := BuildFrame(l, nil).Head.Past
	require.Len(t, past, maxPast)
	require.Equal(t, PastRollout{ID: newest - 1, Component: "app", To: "0.9", Status: "reverted", Mark: Failed, Started: noon, Text: "it failed"}, past[0])
}

func TestAPinBelongsToItsComponent(t *testing.T) {
	old := says("1.0", "committed", "1.0")
	l := lookAt(0, old, old)
	l.Nodes.Nodes[0].Labels = map[string]string{"pin.app": "1.0 - acceptance"}
	l.Nodes.Nodes[1].Labels = map[string]string{"pin.maps": "3 -"}
	all := BuildFrame(l, nil).Members
	require.Equal(t, []string{"pinned to 1.0: acceptance", ""}, []string{all[0].Programs[0].Pin, all[1].Programs[0].Pin})
}

func TestSettingsDescribeARobotOnlyWhileTheyChange(t *testing.T) {
	app, none := says("1.1", "committed", "1.1"), says("", "committed", "")
	none.Running.Component, none.Running.Digest = fleetconfig.Component, update.Packaged.Digest
	l := lookAt(0, app, app, app)
	for i, r := range []node.ReportView{says("3", "committed", "3"), none, says("4", "trial", "4")} {
		r.Component = fleetconfig.Component
		l.Nodes.Nodes[i].Reports = append(l.Nodes.Nodes[i].Reports, r)
	}
	var got [][]any
	for _, m := range BuildFrame(l, nil).Members {
		got = append(got, []any{m.Mark, m.Text, m.Programs[1].Runs, m.Programs[1].Text})
	}
	require.Equal(t, [][]any{
		{Done, "runs 1.1", "3", "has settings version 3"},
		{Done, "runs 1.1", "", "has no settings"},
		{Busy, "fleet-config: has settings version 4 on trial", "4", "has settings version 4 on trial"},
	}, got)
}
