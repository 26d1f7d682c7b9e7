package member_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestProgramStateOfAnOlderBuild(t *testing.T) {
	old, next := manifest.Sum([]byte("1.0")), manifest.Sum([]byte("1.1"))
	for _, c := range []struct {
		report member.Health
		want   member.ProgramState
	}{
		{member.Health{}, member.ProgramNone},
		{member.Health{Release: old, Phase: member.Reverted, Result: member.Failed}, member.ProgramDown},
		{member.Health{Release: old, Running: old, Phase: member.Committed, Result: member.Good}, member.ProgramRunning},
		{member.Health{Release: old, Running: old, Phase: member.Committed, Result: member.Good, Crashes: 2}, member.ProgramUnknown},
		{member.Health{Release: old, Running: old, Phase: member.Committed, Result: member.Deferred, Reason: "stopped by hand: x"}, member.ProgramStopped},
		{member.Health{Release: old, Running: old, Phase: member.Committed, Result: member.Good, Reason: "its program keeps ending: x"}, member.ProgramCrashLooping},
		{member.Health{Release: old, Running: old, Phase: member.Committed, Result: member.Failed, Reason: "probe nav: no fix"}, member.ProgramUnhealthy},
		{member.Health{Release: next, Running: next, Phase: member.Trial}, member.ProgramRunning},
		{member.Health{Release: next, Running: old, Phase: member.Reverted, Result: member.Failed, Crashes: 9, Healthy: 3}, member.ProgramUnknown},
		{member.Health{Release: next, Running: old, Phase: member.Reverted, Result: member.Failed, Crashes: 9, Healthy: 600}, member.ProgramRunning},
		{member.Health{Running: old, Healthy: 600, Metrics: []member.Metric{{Name: "run", Value: 99}}}, member.ProgramUnknown},
		{member.Health{Running: old, Healthy: 600, Metrics: []member.Metric{{Name: "run", Value: 6}}}, member.ProgramDown},
	} {
		require.Equal(t, c.want, c.report.Program(), "%+v", c.report)
	}
}
