package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

var settings3 = clustertest.Ref("3", 3)

// configuredFleet returns a fleet whose last rollout has made version 3 of the settings active.
func configuredFleet() *fleet {
	f := newFleet(order.Finished, order.Soak)
	o := f.View.Order
	o.Components = append(o.Components, order.Component{Name: fleetconfig.Component, Active: settings3})
	o.Rollout.Component, o.Rollout.Release, f.Level = fleetconfig.Component, settings3, 1
	return f
}

func (f *fleet) reportOn(component string, state member.ProgramState, h member.Health) {
	f.sequence++
	h.Robot, h.Sequence, h.Component = 1, f.sequence, component
	h.SetProgram(state)
	f.Health.Merge(&h, nil)
}

func TestSettingsAreNotAProgram(t *testing.T) {
	f := configuredFleet()
	none := committedOn(update.Packaged.Digest)
	none.Held, none.Crashes = true, 2
	f.reportOn(fleetconfig.Component, member.ProgramRunning, none)
	f.reportOn("nav", member.ProgramRunning, committedOn(release10))
	w, err := f.NodeByID("r01")
	require.NoError(t, err)
	require.Equal(t, "nav", w.Reports[0].Component)
	require.False(t, w.Held, "the program's own lock is open")
	require.Equal(t, "has no settings", w.Reports[1].Describe())
	require.Zero(t, w.Reports[1].Crashes)
	s := f.Status(&Machine{})
	require.Zero(t, s.Adopted)
	require.Equal(t, "no settings", s.Others[0].Release.String())
	require.Contains(t, f.explain(t, "r01").Text, "a program that must restart is stopped or is being updated")
}

func TestRobotCannotInjectTheStartHint(t *testing.T) {
	for reason, want := range map[string]string{
		"stopped remotely by al: starling program start r01":          "run: starling program start r01",
		"stopped remotely by al: starling program start r02":          "run: starling program start r01 --component app",
		"stopped remotely by al: starling program start r01; echo hi": "run: starling program start r01 --component app",
		"stopped by hand: systemctl start nav.service":                "run on the robot: sudo systemctl start nav.service",
		"stopped by hand: systemctl start nav; echo hi":               "run on the robot: sudo starling program start app",
	} {
		f, h := configuredFleet(), committedOn(release10)
		h.Result, h.Reason = member.Deferred, reason
		f.reportOn("app", member.ProgramStopped, h)
		w, err := f.NodeByID("r01")
		require.NoError(t, err)
		for _, text := range []string{w.Reports[0].DescribeProblem(), wording.DescribeStop(w.Reports[0].Cause())} {
			require.Regexp(t, "; to start it, "+want+"$", text)
		}
	}
}

func TestAStoppedProgramIsReportedOnce(t *testing.T) {
	f := configuredFleet()
	stop := func(component string, h member.Health) {
		h.Result, h.Reason = member.Deferred, "stopped by hand: starling program start"
		f.reportOn(component, member.ProgramStopped, h)
	}
	settings := committedOn(settings3.Digest)
	stop("app", committedOn(release10))
	stop(fleetconfig.Component, settings)
	w, err := f.NodeByID("r01")
	require.NoError(t, err)
	require.Contains(t, w.Reports[0].DescribeProblem(), "the program is stopped by hand; to start it, run on the robot: sudo starling program start")
	require.NotContains(t, f.explain(t, "r01").Details[0], "stopped")

	settings.Phase = member.Trial
	stop(fleetconfig.Component, settings)
	require.Contains(t, f.explain(t, "r01").Details[0], "the update of the settings waits for a stopped program")
}

func TestAFailingProgramIsReportedOnce(t *testing.T) {
	for code, state := range map[string]member.ProgramState{"keeps_ending": member.ProgramCrashLooping, "ill": member.ProgramUnhealthy} {
		f := configuredFleet()
		for component, h := range map[string]member.Health{"app": committedOn(release10), fleetconfig.Component: committedOn(settings3.Digest)} {
			h.Result = member.Failed
			f.reportOn(component, state, h)
		}
		require.Len(t, f.warningsOf(code), 1)
		require.Regexp(t, "^app: ", f.explain(t, "r01").Text)
	}
}

func TestSettingsThatWereRolledBackAreAWarning(t *testing.T) {
	f := configuredFleet()
	f.reportOn("app", member.ProgramRunning, committedOn(release10))
	f.reportOn(fleetconfig.Component, member.ProgramDown, member.Health{
		Release: settings3.Digest, Running: update.Packaged.Digest, Phase: member.Reverted, Result: member.Failed, Reason: "app: no such map",
	})
	w := f.warningsOf("failed_active")
	require.Len(t, w, 1)
	require.Contains(t, w[0].Text, "failed on r01, which now has no settings: app: no such map")
	require.Contains(t, w[0].Next, "starling config apply")
	require.Empty(t, f.warningsOf("both_fail"))
}

func TestARobotWithoutTheBuiltInComponentNeedsANewerStarling(t *testing.T) {
	f := configuredFleet()
	f.reportOn("app", member.ProgramRunning, committedOn(release10))
	w, err := f.NodeByID("r01")
	require.NoError(t, err)
	var x model.Explanation
	f.explainNode(f.View, w, &x)
	require.Equal(t, "update Starling on r01", x.Next)
}

func TestAVersionOfTheSettingsIsNotABareNumber(t *testing.T) {
	f := configuredFleet()
	f.reportOn(fleetconfig.Component, member.ProgramRunning, member.Health{Release: settings3.Digest, Running: update.Packaged.Digest, Phase: member.Fetching})
	require.Contains(t, f.explain(t, "r01").Text, "r01 is downloading settings version ")
}
