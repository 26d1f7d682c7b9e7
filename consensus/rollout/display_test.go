package rollout

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

func TestFrozenReasonsAreRewordedOnce(t *testing.T) {
	const stalled = "; nothing has moved for 27000 s: robot 3 could not switch or fell silent; resume to go on without, or take it back"
	cases := [][2]string{
		{"sim report by netsim: failed", "simulation result by netsim: failed"},
		{"hil report by rig: failed", "bench result by rig: failed"},
		{"soak passed, and the plan holds here; resume to go on", "final soak passed, and the plan requires approval after this stage; resume to continue"},
		{"no word of the operator for the length of the lease; resume to go on", "the lease expired without contact from the operator; resume to continue"},
		{"wave 1 passed, but there is no word of the operator; resume to go on", "wave 1 passed, but the lease expired without contact from the operator; resume to continue"},
		{"the plan expired before every robot had its turn; sign a new one to go on", "the plan expired before all robots were updated; start a new rollout to continue"},
		{"another rollout has taken its place", "replaced by a newer rollout"},
		{
			"canary failed: 1 of 1 robots failed (limit 0): robot 3: silent since it armed; not heard of: robot 3; nothing to go back to: robot 4",
			"canary failed: 1 of 1 robot failed (limit 0): robot 3: no report since the activation began; rollback not confirmed by robot 3; no previous release to roll back to on robot 4",
		},
		{
			"robot 3: went back; the whole swarm goes back when a second robot says it failed, or the operator says so",
			"robot 3: rolled back; all robots roll back if a second robot reports a failure, or if an operator requests a rollback",
		},
		{
			"not rolled back: some robots run a release of app that needs it; to roll back, run: starling rollback 2; soak failed: robot 3: does not run the release any more",
			"not rolled back: some robots run a release of app that depends on this release; to roll back, run: starling rollback 2; final soak failed: robot 3: no longer runs the release",
		},
		{
			"soak: waiting to hear from robot 3" + stalled,
			"final soak: waiting for a report from robot 3; no progress for 7h30m: robot 3 could not update or stopped reporting; resume to continue anyway, or roll back",
		},
		{"canary: robot 1, robot 2 not healthy for 7200 s yet", "canary: waiting for robot 1, robot 2 to complete the soak time of 2h"},
		{"canary: no robot of variant arm has run it for 60 s", "canary: no robot of variant arm has completed the soak time of 1m"},
		{"canary: all 2 that committed have left before 60 s", "canary: every updated robot shut down before the end of the soak time of 1m"},
		{"canary: nobody has kept it yet, and robot 1 left on trial", "canary: no robot has committed the release yet, and robot 1 shut down during the trial"},
		{"canary: 90 of 72000 robot-seconds", "canary: the robots have soaked for 1m30s in total, and 20h is required"},
		{"until the stage times out after 7h30m0s", "until the stage times out after 7h30m"},
		{"to come back online, for up to 2h0m0s", "to come back online, for up to 2h"},
		{"nobody is left who could bring it", "no remaining robot can complete this stage"},
		{
			"robot 3: error_m 0.21, before the release 0.12; 9 robots without it: 0.11 to 0.14; worse by 75 % (by chance once in 40)",
			"robot 3: error_m 0.21 (0.12 before the release); 9 robots without the release: 0.11 to 0.14; worse by 75% (probability of a chance result: 1 in 40)",
		},
		{"x 2; worse, from next to nothing (by chance less than once in a million)", "x 2; worse, from a baseline close to zero (probability of a chance result: below 1 in a million)"},
		{"x 2; nothing to compare it with; no metrics came from robot 1", "x 2; no baseline or control group to compare with; no metrics received from robot 1"},
		{"(no robot like them runs the release before, so other work or weather would look the same)", "(no similar robot runs the previous release, so the cause may also be workload or weather)"},
		{"(no robot like them runs the release before, so only a change beyond the limit counts)", "(no similar robot runs the previous release, so only a change beyond the limit holds the rollout)"},
		{"(too few robots to prove it)", "(too few robots for a significance test)"},
		{"(too few robots to show less than the limit)", "(too few robots to detect a change below the limit)"},
		{"(that may well be chance)", "(not statistically significant)"},
		{"robot 3: its program keeps ending: exit 1", "robot 3: the program keeps exiting: exit 1"},
		{"program ended: exit status 3", "program exited: exit status 3"},
		{"waits with fetching: nobody who is there has 3 of its 9 pieces", "download paused: 3 of 9 parts of the image are not available from any online member"},
		{"has changed its own image: a", "the program modified files of its release: a"},
		{"keeps files in its release's folder: a", "the program added files to its release directory: a"},
		{"its disk takes nothing: read-only", "cannot write to the disk: read-only"},
		{"store: no space: 5 MB", "not enough disk space: 5 MB"},
		{"on trial again: it was off meanwhile", "the trial resumed after a shutdown"},
		{"nothing to go back to: wind", "no previous release to roll back to: wind"},
		{"waiting: deciding robot r2 is updating", "waiting for voter r2 to finish updating"},
		{"r1: open /starling/arm/1 to 9c41e7a2: p2p: peer unreachable", "r1: cannot connect: peer unreachable"},
		{"r1: refused: 2 robots are between two releases already; wait", "r1: refused: waiting: 2 other robots are already updating"},

		// Commands match these texts in the result.
		{"rolled back by the operator: a bench run forces the way back", "rolled back by the operator: a bench run forces the way back"},
		{"paused by the operator: the bench run is over; resume to go on", "paused by the operator: the bench run is over; resume to go on"},
		{ErrStale.Error() + ErrReplay.Error(), ErrStale.Error() + ErrReplay.Error()},
	}
	for _, c := range cases {
		require.Equal(t, c[1], Named(c[0], nil))
		require.Equal(t, c[1], Named(c[1], nil), "a second pass changes nothing")
	}
	for _, w := range frozenReasons {
		require.True(t, slices.ContainsFunc(cases, func(c [2]string) bool { return w.frozen.MatchString(c[0]) }), "no case for %s", w.frozen)
	}
}

func TestExplainNamesTheOperatorOnce(t *testing.T) {
	for _, c := range []struct {
		status       order.Status
		reason, want string
	}{
		{order.Held, "paused by the operator", "paused in wave 1 by the operator"},
		{order.Held, "paused by the operator: the bench run is over; resume to go on", "paused in wave 1 by the operator: the bench test has ended; resume to continue"},
		{order.RollingOff, "rolled back by the operator: a bench run forces the way back", "rolling back from wave 1: requested by the operator: the bench test is checking the rollback"},
		{order.Reverted, "rolled back by the operator: a bench run begins anew", "rolled back by the operator: the bench test is restarting; no release is active"},
	} {
		r := &order.Rollout{ID: 2, Component: "app", Release: manifest.Ref{Version: "1.2"}, Status: c.status, Stage: order.Wave, Wave: 1, Reason: c.reason}
		require.Equal(t, "Rollout 2 (app 1.2): "+c.want, Explain(&order.Order{Rollout: r}))
	}
}
