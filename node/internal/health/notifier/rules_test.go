package notifier

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/health/status"
)

const (
	minute = time.Minute
	hour   = time.Hour
)

func TestUnreachableRobotAlert(t *testing.T) {
	inSwarm(t, 4, func(s *swarm) {
		s.set("unheard", 4) // discovered some time after the start
		s.start(config.Alerts{})
		s.set("dead", 1)
		s.set("left", 2)
		s.within(9 * minute)
		s.set("alive", 4)
		s.within(2*minute, "begun: r01 has been unreachable for 10m or more, and did not announce a shutdown")

		s.set("unheard", 1, 2) // after a restart, neither has been seen
		s.start(config.Alerts{})
		s.within(hour)
		require.Len(t, s.Alerts().On, 1)
		s.set("alive", 1, 2)
		s.within(2*minute, "over: r01 is no longer unreachable")

		s.set("dead", 2) // its clean shutdown applied only to the previous outage
		s.within(11*minute, "begun: r02 has been unreachable for 10m or more, and did not announce a shutdown")
		s.change(func() { s.nodes[2].Revoked = true })
		s.within(minute, "dropped: no longer monitored: r02 has been unreachable for 10m or more, and did not announce a shutdown")
	})
}

func TestAHundredSilentRobotsAreOneMessage(t *testing.T) {
	inSwarm(t, 100, func(s *swarm) {
		s.start(config.Alerts{})
		for i := range 100 {
			s.set("dead", i+1)
		}
		s.within(hour, "begun: 100 robots are offline: r01, r02, r03, r04, r05, r06, r07, r08, r09, r10 and 90 more")
		require.Contains(t, s.Alerts().On[0].Next, "this node reaches no other member")
	})
}

func TestLowBatteryAlert(t *testing.T) {
	inSwarm(t, 2, func(s *swarm) {
		s.measure("op", "battery_percent", 3)
		s.measure("r01", "battery_percent", 15)
		s.start(config.Alerts{})
		s.within(hour)
		s.measure("r01", "battery_percent", 14.6)
		s.within(6*minute, "begun: the battery of r01 is at 14%")
		s.measure("r01", "battery_percent", 19)
		s.within(hour)

		// None of these shows that the battery is charged.
		s.measure("r01", "battery_percent", 90)
		s.change(func() { s.fails["r01"] = node.ErrMetricsUnheard })
		s.within(hour)
		require.Equal(t, []string{"r01"}, s.Alerts().Unasked)
		s.set("left", 1)
		s.within(hour)
		s.start(config.Alerts{})
		s.within(hour)
		s.change(func() { s.fails["r01"], s.metrics["r01"].Metrics[0].AgeSeconds = nil, 3600 })
		s.set("alive", 1)
		s.within(hour)
		require.True(t, s.Alerts().On[0].Unknown)

		s.measure("r01", "battery_percent", 20)
		s.within(7*minute, "over: the battery of r01 is no longer low")
	})
}

func TestDiskAlert(t *testing.T) {
	inSwarm(t, 2, func(s *swarm) {
		s.measure("r01", "disk_percent", 96)
		s.change(func() {
			s.fails["r02"] = node.ErrNoMetrics
			s.nodes[2].Reports = []node.ReportView{{Reason: "its disk takes nothing: read-only \x1b[2Jfile system"}}
		})
		s.warn(node.Warning{Code: "disk_refuses", Text: "the disk of r02 is not writable", About: &node.Subject{Robots: []string{"r02"}}})
		s.start(config.Alerts{})
		s.within(minute, "begun: the disk of r01 is 96% full; r02: the disk is not writable: read-only \\x1b[2Jfile system")
		require.Equal(t, []string{"r02"}, s.Alerts().Older)
		s.measure("r01", "disk_percent", 91)
		s.change(func() { s.nodes[2].Reports = nil }) // as after a restart
		s.warn(node.Warning{Code: "disk_full", Text: "the disk was full"})
		s.within(hour, "begun: op: the disk was full")
		s.measure("r01", "disk_percent", 90)
		s.within(hour, "over: the disk of r01 has free space again")
		s.change(func() { s.nodes[2].Reports = []node.ReportView{{}} })
		s.within(hour, "over: the disk of r02 can store releases again")
	})
}

func TestThresholdAlert(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		hot := func() {
			s.metrics["r01"] = node.MetricsView{Breached: []node.MetricTrouble{{Name: "motor", Words: "motor is 91, above 80"}}}
		}
		s.change(hot)
		s.start(config.Alerts{})
		s.within(minute, "begun: r01: motor is 91, above 80")
		s.measure("r01", "motor", 91) // it restarts and is polled before it detects the breach again
		s.within(5 * minute)
		s.change(hot)
		s.within(hour)
		s.set("left", 1)
		s.measure("r01", "motor", 20)
		s.within(hour)
		s.set("alive", 1)
		s.within(4 * minute)
		s.within(3*minute, "over: r01 no longer breaches the threshold motor")
	})
}

func TestHeldRolloutAlert(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		stands := func(status string) {
			s.change(func() {
				s.status.Rollout = &node.RolloutView{ID: 3, Component: "nav", Release: node.ReleaseName{Version: "1.5"}, Status: status, Reason: "r01 is worse"}
			})
		}
		stands("running")
		s.start(config.Alerts{})
		s.within(hour)
		stands("held")
		s.within(minute, "begun: rollout 3 (nav 1.5) is held: r01 is worse")
		stands("running")
		s.within(hour, "over: rollout 3 (nav 1.5) is no longer held")
		s.warn(node.Warning{Code: "rollout_stands", Text: "no progress"})
		s.within(minute, "begun: no progress")
	})
}

func TestQuorumAlerts(t *testing.T) {
	inSwarm(t, 4, func(s *swarm) {
		on := func(alive int) {
			q := node.Quorum{Need: 3, Alive: alive, OK: alive >= 3}
			for i := range 4 {
				q.Voters = append(q.Voters, node.Voter{ID: s.nodes[i+1].ID, Alive: i < alive})
				s.set(map[bool]string{true: "alive", false: "left"}[i < alive], i+1)
			}
			s.change(func() { s.status.Quorum = q })
			if s.warn(); !q.OK {
				s.warn(node.Warning{Code: "no_quorum", Text: "no rollout can start"})
			}
		}
		on(4)
		s.start(config.Alerts{})
		on(0) // all robots are switched off
		s.within(hour)
		on(3) // a robot restarts
		s.within(minute)
		on(4)
		s.within(hour)
		on(3)
		s.within(hour, "begun: the quorum is at risk: 3 of 4 voters are online, and one more failure would stop all rollouts (offline: r04)")
		on(2)
		s.within(hour, "begun: no rollout can start")
		on(0)
		s.within(hour)
		on(3)
		s.within(hour, "over: the quorum is restored")
		on(4)
		s.within(hour, "over: the quorum is no longer at risk")
	})
}

func TestMisbehavingMemberAlert(t *testing.T) {
	inSwarm(t, 3, func(s *swarm) {
		s.events = []node.Event{
			{Time: time.Now(), Kind: "chunk-rejected", Member: "r01", Text: "r01 sent wrong bytes"},
			{Time: time.Now(), Kind: "signed-twice", Member: "r02", Text: "r02 signed twice"},
			{Time: time.Now(), Kind: "peer-stalled", Member: "r03", Text: "r03 drove off"},
			{Time: time.Now(), Kind: "peer-fault", Member: "3fa9c1", Text: "a stranger"},
		}
		s.start(config.Alerts{})
		s.within(59*minute, "begun: r01 sent wrong bytes; r02 signed twice")
		s.within(3*minute, "over: r01 has sent no invalid data for an hour")
		s.change(func() { s.events = nil })
		s.within(hour)
		s.change(func() { s.nodes[2].Revoked = true })
		s.within(minute, "dropped: no longer monitored: r02 signed twice")
	})
}

func TestTrustExpiryAlerts(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		s.start(config.Alerts{})
		s.warn(node.Warning{Code: "trust_expires", Text: "13 days"})
		s.within(hour, "begun: 13 days")
		s.warn(node.Warning{Code: "trust_expires", Text: "12 days"})
		s.within(hour)
		s.warn(node.Warning{Code: "trust_expired", Text: "expired"})
		s.within(hour, "begun: expired")
		s.warn()
		s.within(hour, "over: the trust metadata was renewed")
	})
}

func TestConfiguredLimitsAndExclusionsApply(t *testing.T) {
	inSwarm(t, 3, func(s *swarm) {
		s.set("dead", 1, 2)
		s.measure("r03", "battery_percent", 25)
		s.start(config.Alerts{SilentFor: 2 * hour, Ignore: []string{"r01"}, BatteryBelow: 30})
		s.within(hour, "begun: the battery of r03 is at 25%")
		s.within(2*hour, "begun: r02 has been unreachable for 2h or more, and did not announce a shutdown")
		s.start(config.Alerts{SilentFor: 2 * hour, Ignore: []string{"r01"}, Disable: []string{"battery", "disk", "threshold"}})
		s.change(func() { clear(s.asked) })
		s.within(hour, "dropped: no longer monitored: the battery of r03 is at 25%")
		require.Empty(t, s.asked)
	})
}

func TestAMembersWarningsDoNotNeedTheRulesForMetrics(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		s.own = map[member.ID][]node.Warning{"r01": {{Code: "bad_config", Text: "broken"}}}
		s.start(config.Alerts{Disable: []string{"battery", "disk", "threshold"}})
		s.within(hour, "begun: r01: broken")
		require.Empty(t, s.Alerts().Unasked)
		s.change(func() { clear(s.own) })
		s.within(hour, "over: resolved: r01: broken")
		require.Empty(t, s.asked)
	})
	require.False(t, status.NeedsWarnings(slices.DeleteFunc(New(Config{Swarm: true}).rules, func(r string) bool { return r == "disk" || r == "node" })))
}

// A base station sends no health reports, so only its warnings show the state of its disk.
func TestAMembersDiskAlertEndsOnlyWithItsWarning(t *testing.T) {
	for _, role := range []string{"robot", "base"} {
		inSwarm(t, 1, func(s *swarm) {
			if s.nodes[1].Role = role; role == "base" {
				s.nodes[1].Reports = nil
			}
			s.own = map[member.ID][]node.Warning{"r01": {{Code: "disk_reserve", Text: "no space"}}}
			s.start(config.Alerts{})
			s.within(hour, "begun: r01: no space")
			s.change(func() { s.fails["r01"] = node.ErrMetricsUnheard })
			s.within(hour)
			s.change(func() { clear(s.fails); clear(s.own) })
			s.within(hour, "over: the disk of r01 can store releases again")
		})
	}
}

// The configuration can disable every rule.
func TestRulesAreThoseOfTheConfiguration(t *testing.T) {
	for _, r := range status.Rules {
		file := filepath.Join(t.TempDir(), "robot.yaml")
		require.NoError(t, os.WriteFile(file, []byte("dir: state\nalerts: {disable: ["+r.Name+"]}\n"), 0o600))
		c, err := config.Load(file, nil)
		require.NoError(t, err)
		require.Len(t, New(Config{Alerts: c.Alerts, Swarm: true}).Alerts().Rules, len(status.Rules)-1)
	}
}

func TestPollingIsRateLimitedAndFair(t *testing.T) {
	for _, c := range []struct {
		profile           string
		robots, questions int // questions is per hour
	}{{"lan", 10, 120}, {"lan", 300, 3600}, {"mesh", 100, 720}, {"narrow", 100, 120}} {
		inSwarm(t, c.robots, func(s *swarm) {
			s.fails["r01"] = node.ErrMetricsUnheard // failures must not make it polled more often
			s.start(config.Alerts{}, func(to *Config) { to.Profile = c.profile })
			s.within(hour)
			s.stop()
			all := 0
			for id, n := range s.asked {
				all += n
				require.InDelta(t, c.questions/c.robots, n, 1, "%s of %v", id, c)
			}
			require.Len(t, s.asked, c.robots)
			require.InDelta(t, c.questions, all, 1, c)
		})
	}
}

func TestAlertsAreSentDespiteAFailingDisk(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		file := filepath.Join(s.dir, "alerts")
		require.NoError(t, os.MkdirAll(filepath.Join(file, "in the way"), 0o700))
		s.warn(node.Warning{Code: "trust_expired", Text: "expired"})
		s.start(config.Alerts{})
		s.within(hour, "begun: expired")
		var status node.Status
		s.AddWarnings(&status)
		require.Equal(t, "alerts_unsaved", status.Warnings[0].Code)
		require.NoError(t, os.RemoveAll(file))
		s.within(minute)
		s.start(config.Alerts{})
		s.within(hour)

		s.stop()
		require.NoError(t, os.WriteFile(file, []byte(`{"format":1,"told":[{"ru`), 0o600))
		s.start(config.Alerts{})
		s.within(hour, "begun: expired")
	})
}

// A delayed notification does not present a cleared condition as current.
func TestDelayedAlertIsMarkedResolved(t *testing.T) {
	inSwarm(t, 2, func(s *swarm) {
		s.measure("r01", "battery_percent", 10)
		s.measure("r02", "battery_percent", 90)
		s.start(config.Alerts{AskEvery: 20 * time.Second})
		s.within(minute, "begun: the battery of r01 is at 10%")
		s.measure("r02", "battery_percent", 12)
		s.within(minute)
		s.measure("r02", "battery_percent", 90)
		s.within(4*minute, "begun: the battery of r02 is at 12% (already resolved)")
	})
}

func TestAMeteredRobotIsPolledLessOften(t *testing.T) {
	inSwarm(t, 2, func(s *swarm) {
		s.change(func() { s.nodes[2].Metered = true })
		s.start(config.Alerts{})
		s.within(59 * minute)
		s.change(func() { require.Equal(t, map[member.ID]int{"r01": 12, "r02": 4}, s.asked) })
	})
}

func TestIntermittentPowerSilencesOnlyRobots(t *testing.T) {
	inSwarm(t, 4, func(s *swarm) {
		s.status.IntermittentPower, s.nodes[4].Role = true, "base"
		s.status.Quorum = node.Quorum{OK: true, Need: 1, Alive: 1, Voters: []node.Voter{{ID: "r01"}, {ID: "r03", Alive: true}}}
		s.start(config.Alerts{})
		s.set("dead", 1)
		s.set("unheard", 2)
		s.within(hour)
		s.set("dead", 4)
		s.within(11*minute, "begun: r04 has been unreachable for 10m or more, and did not announce a shutdown")
	})
}
