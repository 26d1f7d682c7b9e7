package netsim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// lastSwitch returns the virtual time at which the last robot switched to a release.
func (s *runResult) lastSwitch(release string) (at time.Duration) {
	for _, x := range s.report.Switches {
		if x.Release == release {
			at = max(at, time.Duration(x.At*float64(time.Second)))
		}
	}
	return at
}

// The swarm is large enough that each robot reports to only one voter.
func TestQueuedRobotsAreWoken(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, `
name: queued
about: A test.
duration: 12m
fleet: [{name: cart, count: 66}]
releases: [{version: "1.0", size: 4KiB, installed: true}, {version: "1.1", size: 4KiB}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%], min_healthy: 5s}}
  - {after: done 1.1 + 30s, rollback: {reason: drives into walls}}
expect: {active: "1.0", reverted: "1.1", max_out_of_service: 20}
`, nil)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
	require.Less(t, r.lastSwitch("1.0")-r.first("", "step", "rollback").At, 30*time.Second)
}

// Three of the four voters are off from 4m to 8m.
func TestRollbackWithoutQuorum(t *testing.T) {
	slowtest.Skip(t)
	const rollback = "{at: 5m, rollback: {reason: drives into walls}}"
	for name, c := range map[string]struct{ ship, before, story, faults, active string }{
		"completed, and the laptop leaves": {story: "{at: 5m30s, leave: operator}, {at: 19m, return: operator}", active: "1.0"},
		"open":                             {ship: ", soak: 1h", story: "{at: 5m30s, leave: operator}, {at: 19m, return: operator}", active: "1.0"},
		"frozen":                           {before: "{at: 4m30s, halt: walls}, ", story: "{at: 19m, clear: end}", active: "1.0"},
		"new generation":                   {story: "{at: 6m, genesis: {voters: 4}}, {at: 19m, halt: end}", active: "1.0"},
		"a robot that was off holds it after an override": {
			story:  "{at: 10m, ship: {version: \"1.1\", waves: [100%], allow_blocked: true, reason: no walls, install_deadline: 30s}}, {at: 19m, halt: end}",
			faults: ", {at: 6m, pick: cart-8, crash: {restart: 9m}}", active: "1.1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var pending []string // the robots that hold the withdrawal at the last step
			checked := false
			r := runScenario(t, fmt.Sprintf(`
name: withdrawn
about: A test.
duration: 20m
world: {voters: {prefer: cart-1 cart-2 cart-3 cart-4}}
fleet: [{name: cart, count: 8}]
releases: [{version: "1.0", size: 4KiB, installed: true}, {version: "1.1", size: 4KiB}]
story: [{after: joined, ship: {version: "1.1", waves: [100%%], canary_min: 3%s}}, %s, %s]
faults: [{at: 4m, pick: cart-1 cart-2 cart-3, crash: {restart: 4m}}%s]
expect: {active: "%s"}
`, c.ship, c.before+rollback, c.story, c.faults, c.active), func(w *World, n Note) {
				if n.Kind != "step" || n.At < 19*time.Minute {
					return
				}
				for _, robot := range w.allRobots() {
					if v := robot.lastView(); v.Order != v.Effective() {
						pending = append(pending, robot.name)
					}
				}
				checked = true
			})
			require.Empty(t, r.report.Violations)
			require.Empty(t, r.report.Unmet)
			for _, x := range r.report.Switches {
				if x.Release == "1.0" && x.Robot > "cart-3" {
					require.Less(t, x.At, 330.0, "%s must not wait for the quorum", x.Robot)
				}
			}
			require.Greater(t, r.lastSwitch("1.0"), 5*time.Minute)
			require.True(t, checked)
			require.Empty(t, pending, "the voters have recorded the rollback")
		})
	}
}

// No voter and no operator is online when the relayed robots and cart-6 return.
func TestRollbackSpreadsFromRobotToRobot(t *testing.T) {
	slowtest.Skip(t)
	r := runScenario(t, `
name: spreads
about: A test.
duration: 16m
world: {voters: {prefer: cart-1 cart-2 cart-3 cart-4}}
fleet:
  - {name: cart, count: 6}
  - {name: rover, count: 2, radio: lte, nat: true, metered: true}
releases: [{version: "1.0", size: 4KiB, installed: true}, {version: "1.1", size: 4KiB}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%]}}
  - {at: 7m, rollback: {reason: drives into walls}}
  - {at: 8m, leave: operator}
faults:
  - {at: 6m, pick: cart-1 cart-2 cart-3 cart-4, crash: {restart: 7m}}
  - {at: 6m, pick: cart-6 rover-2, crash: {restart: 3m}}
expect: {active: "1.0", reverted: "1.1"}
`, nil)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
	limits := map[string]time.Duration{"cart-5": 8 * time.Minute, "rover-1": 8 * time.Minute, "cart-6": 10 * time.Minute, "rover-2": 11 * time.Minute}
	for _, x := range r.report.Switches {
		if limit, ok := limits[x.Robot]; ok && x.Release == "1.0" {
			require.Less(t, x.At, limit.Seconds(), x.Robot)
		}
	}
}
