package rollout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func courseWords(c *Course) (out []string) {
	for _, s := range c.Stages {
		out = append(out, fmt.Sprintf("%s: %d, %d may fail", stageName(s.Stage, s.Wave), s.Robots.Count(), s.MayFail))
	}
	return out
}

func TestCourseOfAThousandRobotsIsSmall(t *testing.T) {
	g := newRig(t, 1000, 4, 1)
	g.release("1.0.0", 1)
	g.plan.Sim, g.plan.CanaryPermille, g.plan.Waves = true, 50, []uint16{100, 1000}
	g.plan.CanaryGate, g.plan.WaveGate, g.plan.SoakGate = Gate{OnFail: Revert}, Gate{MaxFailures: 9, MaxFailuresPermille: 50, OnFail: Hold}, Gate{MaxFailures: 2, OnFail: Hold}
	require.NoError(t, g.apply(g.startOf("1.0.0")))
	c := g.state.CourseOf(g.state.Rollout.ID)
	require.Equal(t, []string{"sim: 0, 0 may fail", "canary: 50, 0 may fail", "wave 1: 95, 4 may fail", "wave 2: 855, 9 may fail", "soak: 1000, 2 may fail"}, courseWords(c))
	require.NoError(t, c.Check())
	require.Less(t, len(canonical.Encode(c)), 1024)
	require.Nil(t, g.state.CourseOf(g.state.Rollout.ID+1))
}

func TestCourseOmitsEmptyStagesAndOutlivesItsRollout(t *testing.T) {
	g := newRig(t, 2, 1, 1)
	g.release("1.0.0", 1)
	g.plan.CanaryPermille, g.plan.CanaryMin, g.plan.Waves = 0, 0, []uint16{100, 200, 1000}
	require.NoError(t, g.apply(g.startOf("1.0.0")))
	g.finish()
	c := g.state.CourseOf(g.state.Rollout.ID)
	require.Regexp(t, `^\[wave 1: 1, . may fail wave 3: 1, . may fail soak: 2, . may fail\]$`, fmt.Sprint(courseWords(c)))
	require.NoError(t, c.Check())
}

func TestCourseNamesTheMetricThatHolds(t *testing.T) {
	g := watching(t, 10, 1, 1)
	metrics := func() []CourseMetric { return g.state.CourseOf(g.state.Rollout.ID).Metrics }
	require.Equal(t, "canary: 0 of 10 robots have sent their metrics", metrics()[1].Finding)
	c := g.state.Rollout.Comparison
	g.answer(c.Trial, worse)
	g.answer(c.Control, usual)
	require.NoError(t, g.advance())
	m := metrics()
	require.Contains(t, m[0].Finding, "worse by 75%")
	require.Contains(t, m[1].Finding, "not worse")
	require.Equal(t, []bool{true, false}, []bool{m[0].Holds, m[1].Holds})
	g.command(VerbResume)
	require.False(t, metrics()[0].Holds)
}

func TestCourseNamesTheRobotsWhoseMetricsAreMissing(t *testing.T) {
	g := watching(t, 10, 1, 2)
	c := g.state.Rollout.Comparison
	missing := setOf(members(c.Trial)[0])
	g.answer(minus(union(c.Trial, c.Control), missing), usual)
	g.pass(c.Until - g.state.Clock)
	require.NoError(t, g.advance())
	m := g.state.CourseOf(g.state.Rollout.ID).Metrics[0]
	require.True(t, m.Holds)
	require.Regexp(t, "; .*"+robots(missing)+"$", m.Finding)
}

func TestMalformedCoursesAreRefused(t *testing.T) {
	metric := CourseMetric{Watch: Watch{Name: "speed"}}
	for name, c := range map[string]Course{
		"a stage twice":          {Stages: []CourseStage{{Stage: order.Canary}, {Stage: order.Canary}, {Stage: order.Soak}}},
		"an unknown stage":       {Stages: []CourseStage{{Stage: order.Done}}},
		"wave 0":                 {Stages: []CourseStage{{Stage: order.Wave}}},
		"too many waves":         {Stages: []CourseStage{{Stage: order.Wave, Wave: MaxWaves + 1}}},
		"too many robots":        {Stages: []CourseStage{{Stage: order.Soak, Robots: setOf(member.MaxMembers)}}},
		"too many metrics":       {Metrics: slices.Repeat([]CourseMetric{metric}, MaxWatched+1)},
		"an invalid metric name": {Metrics: []CourseMetric{{Watch: Watch{Name: "\x1b"}}, metric}},
	} {
		require.ErrorIs(t, c.Check(), canonical.ErrMalformed, name)
	}
}
