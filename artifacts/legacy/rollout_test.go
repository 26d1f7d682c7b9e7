package legacy

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
)

const (
	stalledText  = "; nothing has moved for 27000 s: robot 3 could not switch or fell silent; resume to go on without, or take it back"
	stalledShown = "; no progress for 7h30m: robot 3 could not update or stopped reporting; resume to continue anyway, or roll back"
	gateText     = "wave 2 failed: 1 of 9 robots failed (limit 0)"
	deferredText = "no robot of this stage has updated yet; waiting for robot 1 (deferred) "
)

// storedReasons has texts as released builds write them. An empty shown means the same text.
var storedReasons = []struct {
	code          cause.Code
	stored, shown string
}{
	// Released commands match these texts in the API.
	{cause.RolloutPaused, "paused by the operator", ""},
	{cause.RolloutPaused, "paused by the operator: wind", ""},
	{cause.RolloutBenchOver, "paused by the operator: the bench run is over; resume to go on", ""},
	{cause.RolloutRolledBack, "rolled back by the operator: wind", ""},
	{cause.RolloutBenchRollback, "rolled back by the operator: a bench run forces the way back; if it stays so, type again: starling bench run 1.1", ""},
	{cause.RolloutBenchRestart, "rolled back by the operator: a bench run begins anew", ""},
	{cause.RolloutRollbackUnrecorded, "rolled back by the operator (not recorded by the voters yet): wind", ""},
	{cause.RolloutOtherRolledBack, "app 1.1 was rolled back by the operator", ""},
	{cause.RolloutBenchFailed, "hil report by rig 2: failed: arm: failed", "bench result by rig 2: failed: arm: failed"},
	{cause.RolloutGateFailed, gateText, ""},

	{cause.RolloutSimulationFailed, "sim report by : failed", "simulation result by : failed"},
	{cause.RolloutAwaitsApproval, "soak passed, and the plan holds here; resume to go on", "final soak passed, and the plan requires approval after this stage; resume to continue"},
	{cause.RolloutLeaseExpired, "no word of the operator for the length of the lease; resume to go on", "the lease expired without contact from the operator; resume to continue"},
	{cause.RolloutLeaseExpired, "wave 1 passed, but there is no word of the operator; resume to go on", "wave 1 passed, but the lease expired without contact from the operator; resume to continue"},
	{cause.RolloutPlanExpired, "the plan expired before every robot had its turn; sign a new one to go on", "the plan expired before all robots were updated; start a new rollout to continue"},
	{cause.RolloutReplaced, "another rollout has taken its place", "replaced by a newer rollout"},
	{
		cause.RolloutGateFailed,
		"canary failed: 1 of 1 robots failed (limit 0): robot 3: silent since it armed; not heard of: robot 3; nothing to go back to: robot 4, robot 5 and 3 more",
		"canary failed: 1 of 1 robot failed (limit 0): robot 3: no report since the activation began; rollback not confirmed by robot 3; no previous release to roll back to on robot 4, robot 5 and 3 more",
	},
	{
		cause.RolloutGateFailed,
		gateText + ": robot 3: a; b; the whole swarm goes back when a second robot says it failed, or the operator says so",
		gateText + ": robot 3: a; b; all robots roll back if a second robot reports a failure, or if an operator requests a rollback",
	},
	{cause.RolloutGateFailed, gateText + "; the release that it replaced is rolled back too", ""},
	{
		cause.RolloutRollbackBlocked,
		"not rolled back: some robots run a release of app that needs it; to roll back, run: starling rollback 2; " + gateText,
		"not rolled back: some robots run a release of app that depends on this release; to roll back, run: starling rollback 2; " + gateText,
	},
	{cause.RolloutRollbackBlocked, "not rolled back: app 2 needs this release of map; first run: starling rollback 7; " + gateText, ""},
	{cause.RolloutRollbackBlocked, "not rolled back: app 2 needs this release of map; first run: starling rollback --to app/1; " + gateText, ""},
	{cause.RolloutRollbackBlocked, "not rolled back: app 2 needs this release of map; ship a fixed map, or a release of app without this dependency; " + gateText, ""},

	{cause.RolloutStalled, "soak: waiting to hear from no robot" + stalledText, "final soak: waiting for a report from no robot" + stalledShown},
	{cause.RolloutStalled, "canary: robot 1, robot 2 not healthy for 7200 s yet", "canary: waiting for robot 1, robot 2 to complete the soak time of 2h"},
	{cause.RolloutStalled, "canary: no robot of variant arm has run it for 60 s", "canary: no robot of variant arm has completed the soak time of 1m"},
	{cause.RolloutStalled, "canary: all 2 that committed have left before 60 s", "canary: every updated robot shut down before the end of the soak time of 1m"},
	{cause.RolloutStalled, "canary: nobody has kept it yet, and robot 1 left on trial", "canary: no robot has committed the release yet, and robot 1 shut down during the trial"},
	{
		cause.RolloutStalled,
		"canary: 90 of 72000 robot-seconds; nothing has moved for 60 s: nobody is left who could bring it; resume to g…",
		"canary: the robots have soaked for 1m30s in total, and 20h is required; no progress for 1m: no remaining robot can complete this stage; resume to g…",
	},
	{
		cause.RolloutMetricWorse,
		"canary: robot 3: error_m 0.21, before the release -0.12; 9 robots without it: 0.11 to 0.14; worse by 75 %; and 1 more",
		"canary: robot 3: error_m 0.21 (-0.12 before the release); 9 robots without the release: 0.11 to 0.14; worse by 75%; and 1 more",
	},
	{cause.RolloutMetricWorse, "wave 1: robot 3: x 2; 1 robot on 1.4: 0; worse, from next to nothing", "wave 1: robot 3: x 2; 1 robot on 1.4: 0; worse, from a baseline close to zero"},
	{cause.RolloutMetricWorse, "wave 1: robot 3: x 2; not worse", ""},
	{cause.RolloutMetricMissing, "canary: no value of x from robot 1", ""},
	{cause.RolloutMetricsSilent, "canary: no metrics came from robot 1", "canary: no metrics received from robot 1"},

	{cause.RolloutAwaitsWindow, "waiting for the update window, opens at Mon 2027-03-29 22:00 +0530", ""},
	{cause.RolloutAwaitsRobotWindows, "waiting for the update window of robot 1", ""},
	{cause.RolloutAwaitsInterrupted, "waiting for an interrupted update: robot 1 must be online until the trial ends" + skipOrResume, ""},
	{cause.RolloutAwaitsOffline, "waiting for an offline robot until 2027-01-29 08:00 UTC: switch on robot 1, or a robot of a later wave" + skipOrResume, ""},
	{cause.RolloutAwaitsOffline, "waiting for an offline robot for up to 2h0m0s: switch on robot 1" + skipOrResume, "waiting for an offline robot for up to 2h: switch on robot 1" + skipOrResume},
	{cause.RolloutAwaitsNeed, "waiting for rollout 7 to end, because this release needs models 2.1", ""},
	{cause.RolloutNeedLost, "the rollout of models, which this release needs, did not complete; no robot was updated", ""},
	{cause.RolloutAwaitsSoak, "waiting for an offline robot: switch on robot 1 to complete the soak time", ""},
	{cause.RolloutAwaitsDeferred, deferredText + "until the plan expires at 2027-01-29 08:00 UTC" + skipOrResume, ""},
	{cause.RolloutAwaitsDeferred, deferredText + "until the stage times out after 7h30m0s" + skipOrResume, deferredText + "until the stage times out after 7h30m" + skipOrResume},
	{cause.RolloutAwaitsDeferred, deferredText + "to come back online, for up to 1m30s" + skipOrResume, ""},
	{cause.RolloutAwaitsDeferred, deferredText + "to come back online" + skipOrResume, ""},
	{cause.Other, "a reason of a newer build", ""},
}

func TestStoredReasonsBecomeCauses(t *testing.T) {
	var seen cause.Reason
	for _, c := range storedReasons {
		r := ParseRolloutReason(c.stored)
		require.Equal(t, c.code, r.Code(), c.stored)
		require.Equal(t, c.stored, FormatRolloutReason(r))
		require.Equal(t, cmp.Or(c.shown, c.stored), r.String())
		if c.code != cause.Other && !strings.HasSuffix(c.stored, "…") {
			require.NotEqual(t, cause.Other, r[len(r)-1].Code, c.stored)
		}
		seen = append(seen, r...)
	}
	for _, text := range rolloutTexts {
		require.True(t, slices.ContainsFunc(seen, func(c cause.Clause) bool { return c.Code == text.code }), "no case for %s", text.code)
	}
}

func FuzzParseRolloutReason(f *testing.F) {
	for _, c := range storedReasons {
		f.Add(c.stored)
	}
	f.Add("wind; not heard of: robot 7")
	f.Add(gateText + ": robot 1 and 99999999999999999999 more: x\n\xff")
	f.Fuzz(func(t *testing.T, text string) {
		require.Equal(t, text, FormatRolloutReason(ParseRolloutReason(text)))

		// Free text imitates neither a code nor the robots of a cause.
		for _, code := range []cause.Code{cause.RolloutPaused, cause.RolloutRolledBack} {
			require.Equal(t, code, CommandReason(code, OperatorText(text)).Code())
		}
		require.Equal(t, cause.RolloutBenchFailed, ParseRolloutReason("hil report by "+text+": failed: "+text).Code())
		got := ParseRolloutReason(gateText + ": robot 3: x" + text).Cause()
		require.Equal(t, cause.RolloutGateFailed, got.Code)
		require.Equal(t, []string{"robot 3"}, got.Robots)
	})
}

func TestCodesOfOlderAgents(t *testing.T) {
	for text, want := range map[string]cause.Code{
		"":                                  "",
		"paused by the operator: r1 is wet": cause.RolloutPaused,
		"rolled back by the operator: a bench run begins anew; rollback not confirmed by r1": cause.RolloutBenchRestart,
		"hil report by rig: failed":       cause.RolloutBenchFailed,
		"bench result by rig: failed":     cause.RolloutBenchFailed,
		"simulation result by ci: failed": cause.RolloutSimulationFailed,
		"final soak failed: 1 of 1 robot failed (limit 0): r1: rolled back by the operator": cause.RolloutGateFailed,
		"canary: r1: error_m 0.21": cause.Other,
	} {
		require.Equal(t, want, ShownRolloutCode(text), text)
	}
}

func TestBenchMark(t *testing.T) {
	for _, m := range []BenchMark{{}, {Second: true}, {Holds: true, Reason: "harvest; at last"}, {Second: true, Holds: true, Reason: benchFirst}} {
		require.Equal(t, m, ParseBenchMark(m.String()))
	}
	require.Equal(t, BenchMark{Second: true, Holds: true, Reason: "x"}, ParseBenchMark("bench run, second install, held afterwards; x"))
	require.Equal(t, BenchMark{Reason: "a hotfix"}, ParseBenchMark(OperatorText("a hotfix")))
	require.False(t, ParseBenchMark(OperatorText("bench run, second install")).Second)
}
