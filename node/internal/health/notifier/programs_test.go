package notifier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/health/status"
)

// release returns version 1.minor of the component app.
func release(minor uint64) *node.ReleaseName {
	version := "1." + string(rune('0'+minor))
	return &node.ReleaseName{Component: "app", Version: version, Counter: minor + 1, Digest: manifest.Sum([]byte(version))}
}

// activate makes release 1.minor active, and blocks the other given releases.
func (s *swarm) activate(minor uint64, blocked ...uint64) {
	o := &order.Order{Time: time.Now().Unix(), Components: []order.Component{{Name: "app", Active: release(minor).Ref()}}}
	for _, b := range blocked {
		o.Quarantine = append(o.Quarantine, release(b).Digest)
	}
	s.change(func() { s.order = o })
}

func (s *swarm) report(robot int, all ...node.ReportView) {
	s.change(func() { s.nodes[robot].Reports = all })
}

// rollout sets the last rollout, and records its event.
func (s *swarm) rollout(id, minor uint64, st order.Status, reason string) {
	r := release(minor)
	s.change(func() {
		s.status.Rollout = &node.RolloutView{ID: id, Component: "app", Release: *r, Status: st.String(), Final: st.Final(), Reason: reason}
		s.events = append(s.events, node.Event{
			Time: time.Now(), Kind: "order", Component: "app", Release: r.Version, Digest: r.Digest.String(), Rollout: id, Status: st.String(), Reason: reason,
		})
	})
}

func committed(minor uint64, state member.ProgramState, cause string) node.ReportView {
	return node.ReportView{Component: "app", Release: release(minor), Running: release(minor), Phase: "committed", Result: "good", Program: state, ProgramCause: cause}
}

func reverted(from, to uint64, state member.ProgramState) node.ReportView {
	return node.ReportView{Component: "app", Release: release(from), Running: release(to), Phase: "reverted", Result: "failed", Reason: "exit status 42", Program: state}
}

func TestFailingProgram(t *testing.T) {
	for state, text := range map[member.ProgramState]string{
		member.ProgramDown:         "app 1.0 is down on r01: no lidar",
		member.ProgramCrashLooping: "app 1.0 is crash-looping on r01: no lidar",
		member.ProgramUnhealthy:    "app 1.0 is unhealthy on r01: no lidar",
	} {
		inSwarm(t, 2, func(s *swarm) {
			s.activate(0)
			s.report(2, committed(0, member.ProgramStopped, "stopped by hand"))
			s.report(1, committed(0, state, "no lidar"))
			s.start(config.Alerts{})
			s.within(30 * time.Second) // a restart is not worth a message
			s.report(1, committed(0, member.ProgramRunning, ""))
			s.within(hour)
			s.report(1, committed(0, state, "no lidar"))
			s.within(2*minute, "begun: "+text)

			// None of these shows a recovery or a new problem.
			for _, other := range []member.ProgramState{member.ProgramStarting, member.ProgramDown, member.ProgramUnknown, member.ProgramUnhealthy} {
				s.report(1, committed(0, other, ""))
				s.within(hour)
			}
			s.report(1)
			s.start(config.Alerts{})
			s.within(hour)
			s.set("left", 1)
			s.report(1, committed(0, member.ProgramRunning, ""))
			s.within(hour)

			s.set("alive", 1)
			s.within(2*minute, "over: app on r01 is no longer failing")
		})
	}
}

func TestManyFailingProgramsAreOneMessage(t *testing.T) {
	inSwarm(t, 5, func(s *swarm) {
		h := newHook(s, 200)
		s.activate(0)
		for i := range 4 {
			s.report(i+1, committed(0, member.ProgramDown, ""))
		}
		s.start(hooked)
		s.within(hour, "begun: 4 robots have a failing program: r01, r02, r03, r04")
		require.Equal(t, []string{"r01", "r02", "r03", "r04"}, h.got[0].Members)
		require.Equal(t, "program_down", h.got[0].Alerts[0].Code)
	})
}

func TestRobotRollsBackAfterTheRollout(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		s.activate(1)
		s.report(1, reverted(1, 0, member.ProgramRunning))
		s.start(config.Alerts{})
		s.within(hour, "begun: the active release app 1.1 failed on r01, which now runs 1.0: exit status 42")
		s.report(1, reverted(1, 0, member.ProgramCrashLooping))
		s.within(hour, "begun: both releases of app fail on r01, so the cause is probably on the robot: 1.1 failed (exit status 42), and the previous release 1.0 fails too (crash-looping)")
		retry := committed(1, member.ProgramRunning, "")
		retry.Phase, retry.Result = "trial", "unknown"
		s.report(1, retry)
		s.within(hour)
		s.report(1, committed(1, member.ProgramRunning, ""))
		s.within(hour, "over: app on r01 is no longer failing", "over: the failed update of app on r01 no longer needs attention")

		s.report(1, reverted(2, 1, member.ProgramRunning)) // 1.2 was shipped to this robot only
		s.within(hour, "begun: r01 rolled back from app 1.2 to 1.1: exit status 42")
		s.activate(1, 2)
		s.within(hour, "over: the failed update of app on r01 no longer needs attention")
	})
}

func TestGateRollsBackARollout(t *testing.T) {
	const over = " is no longer reported: a newer rollout has started, or 24 hours have passed"
	inSwarm(t, 1, func(s *swarm) {
		h := newHook(s, 200)
		s.activate(0, 1, 2, 3)
		s.rollout(1, 1, order.Reverted, "rolled back by the operator: too slow")
		s.start(hooked)
		s.within(hour)

		s.report(1, reverted(2, 0, member.ProgramRunning))
		s.rollout(2, 2, order.RollingOff, "canary failed")
		s.within(minute, "begun: rollout 2 (app 1.2) was rolled back automatically after it failed on r01: canary failed")
		require.Equal(t, []string{"r01"}, h.got[0].Members)
		s.rollout(2, 2, order.Reverted, "canary failed")
		s.within(hour)
		s.report(1, committed(0, member.ProgramRunning, ""))
		s.rollout(3, 3, order.Running, "")
		s.within(hour, "over: the rollback of rollout 2 (app 1.2)"+over)

		s.rollout(3, 3, order.Reverted, "wave 1 failed: 1 of 3 robots failed (limit 0): r01: rolled back by the operator")
		s.change(func() { s.status.Rollout = &node.RolloutView{ID: 4, Component: "maps"} })
		s.within(23*hour, "begun: rollout 3 (app 1.3) was rolled back automatically: wave 1 failed: 1 of 3 robots failed (limit 0): r01: rolled back by the operator")
		s.within(2*hour, "over: the rollback of rollout 3 (app 1.3)"+over)
	})
}

func TestRobotOnABlockedRelease(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		s.activate(0, 1)
		s.report(1, committed(1, member.ProgramRunning, ""))
		s.change(func() { s.nodes[1].Held = true })
		s.start(config.Alerts{})
		s.within(4 * minute)
		s.within(2*minute, "begun: r01 is still on app 1.1, which was rolled back and is blocked")
		require.Contains(t, s.Alerts().On[0].Next, "starling rollback --local")
		s.report(1, committed(0, member.ProgramRunning, ""))
		s.within(hour, "over: r01 is no longer on a withdrawn release of app")
	})
}

func TestRobotOnAnAbandonedRelease(t *testing.T) {
	inSwarm(t, 3, func(s *swarm) {
		s.activate(0, 3)
		s.rollout(1, 1, order.Finished, "") // for r01 only
		s.rollout(2, 2, order.Held, "paused by the operator")
		s.rollout(3, 3, order.Running, "") // replaces rollout 2
		s.report(1, committed(1, member.ProgramRunning, ""))
		s.report(2, committed(2, member.ProgramRunning, ""))
		s.report(3, committed(2, member.ProgramRunning, ""))
		s.change(func() { s.nodes[3].Labels = map[string]string{member.PinLabel("app"): "1.2"} })
		s.start(config.Alerts{})
		s.within(hour)
		s.rollout(3, 3, order.Reverted, "rolled back by the operator")
		s.within(hour, "begun: r02 is still on app 1.2 from rollout 2, which did not complete; the active release is 1.0")
		require.Contains(t, s.Alerts().On[0].Next, "starling rollback --to app/1.0")
		s.change(func() { s.events = nil })
		s.within(hour)
		s.report(2, committed(0, member.ProgramRunning, ""))
		s.within(hour, "over: r02 is no longer on a withdrawn release of app")
	})
}

// Every plain warning that has a rule raises an alert, which ends with the warning.
func TestWarningsRaiseAlerts(t *testing.T) {
	for _, code := range []string{"bad_config", "revoked", "halted", "renew", "runs_nothing", "image_damaged", "alerts_unsent"} {
		inSwarm(t, 1, func(s *swarm) {
			text := "op: broken"
			if code == "halted" || code == "renew" || code == "runs_nothing" {
				text = "broken"
			}
			s.warn(node.Warning{Code: code, Text: "broken"}, node.Warning{Code: "level_waits", Text: "needs nobody"})
			s.change(func() { s.nodes[0].Revoked = code == "revoked" })
			s.start(config.Alerts{})
			s.within(2*hour, "begun: "+text)
			require.Equal(t, status.ConditionOf(code).Rule, s.Alerts().On[0].Rule)
			s.warn()
			s.within(hour, "over: resolved: "+text)
		})
	}
}

// Status also shows the alerts that only polling or a timer can detect.
func TestAlertsAreWarnings(t *testing.T) {
	inSwarm(t, 3, func(s *swarm) {
		s.measure("r01", "battery_percent", 5)
		s.measure("r02", "battery_percent", 5)
		s.set("dead", 3)
		s.warn(expired)
		s.start(config.Alerts{})
		s.within(minute, "begun: expired", "begun: the battery of r01 is at 5%; the battery of r02 is at 5%")
		var shown node.Status
		s.AddWarnings(&shown)
		require.Equal(t, []node.Warning{{Code: "battery_low", Text: "the battery of r01 is at 5%; also affected: r02", Next: "charge the robot", About: &node.Subject{Robots: []string{"r01", "r02"}}}}, shown.Warnings)
	})
}

func TestThresholdWithoutAValue(t *testing.T) {
	const text = "r01: metrics are missing from motor: it has no value"
	inSwarm(t, 1, func(s *swarm) {
		s.metrics["r01"] = node.MetricsView{Failing: []node.MetricTrouble{{Name: "motor", Words: "it has no value"}}}
		s.start(config.Alerts{})
		s.within(4 * minute)
		s.within(2*minute, "begun: "+text)
		var shown node.Status
		s.AddWarnings(&shown)
		require.Equal(t, []node.Warning{{Code: "metrics_missing", Text: text, Next: "starling metrics r01", About: &node.Subject{Robots: []string{"r01"}}}}, shown.Warnings)
		s.measure("r01", "motor", 20)
		s.set("left", 1)
		s.within(hour)
		s.set("alive", 1)
		s.within(hour, "over: the metrics of r01 have values again")
	})
}
