package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestAFailingProgramWithoutAPermitNamesTheCommand(t *testing.T) {
	const command = "starling lock permit r01 --reason TEXT"
	f, locked := configuredFleet(), committedOn(release10)
	locked.Held = true
	f.reportOn("app", member.ProgramRunning, locked)
	require.Empty(t, f.warningsOf("needs_permit"), "a working program locks updates")

	f.reportOn("app", member.ProgramCrashLooping, locked)
	w := f.warningsOf("needs_permit")
	require.Len(t, w, 1)
	require.Contains(t, w[0].Next, command)
	require.Contains(t, f.explain(t, "r01").Next, command)

	f.reportOn(fleetconfig.Component, member.ProgramCrashLooping, member.Health{Release: settings3.Digest, Running: settings3.Digest, Phase: member.Trial, Held: true})
	require.Empty(t, f.warningsOf("needs_permit"), "settings on trial roll back by themselves")

	f.reportOn(fleetconfig.Component, member.ProgramCrashLooping, committedOn(settings3.Digest))
	f.reportOn("nav", member.ProgramRunning, committedOn(release10))
	require.Contains(t, f.warningsOf("needs_permit")[0].Next, "starling lock permit r01 --component app --reason TEXT")

	locked.MarkHeldTemporarily()
	f.reportOn("app", member.ProgramCrashLooping, locked)
	require.Empty(t, f.warningsOf("needs_permit"), "a hold expires")
	require.NotContains(t, f.explain(t, "r01").Next, "lock permit")
}

func TestAnUnhealthyProgramCanBeRestarted(t *testing.T) {
	const command = "if the program hangs, run: starling program restart r01;"
	f := configuredFleet()
	f.reportOn("app", member.ProgramUnhealthy, committedOn(release10))
	require.Contains(t, f.warningsOf("ill")[0].Next, command)
	require.Contains(t, f.explain(t, "r01").Next, command)
}
