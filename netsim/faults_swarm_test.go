package netsim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// Two operators give commands at the same instant. One rollout starts, and the other command is
// tried once.
func TestRaceOfTwoOperators(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, small+`
operators: [{name: north}, {name: south}]
faults: [{when: joined, race: [ship 1.1, pause 1.0]}]
expect: {active: "1.1"}
`, nil)
	require.Empty(t, s.report.Unmet)
	require.NotEmpty(t, s.first("north", "step", "ship 1.1"))
	require.Len(t, append(s.notes("south", "step"), s.notes("south", "step-failed")...), 1, "the other has said its word too, once")
	require.NotEqual(t, s.operators[0].key, s.operators[1].key)
}

// The swarm replaces a voter, which then returns as an ordinary member.
func TestVotersMove(t *testing.T) {
	var before []string
	s := runScenario(t, small+`
faults: [{at: 15s, move_voters: {count: 1}}]
expect: {active: "1.0"}
`, func(w *World, n Note) {
		if n.Kind == "fault" {
			before = w.voters()
		}
	})
	require.Empty(t, s.report.Unmet)
	lost := s.first("", "voters", "will be replaced as a voter").Machine
	require.Contains(t, before, lost)
	require.NotEmpty(t, s.first(lost, "boot", ""))
	o := s.observer.order()
	require.EqualValues(t, 2, o.Electorate.Version)
	require.Len(t, o.Electorate.Voters, 4)
}

// A machine moves away at the given speed, waits, and returns to its track.
func TestMoveFaultLeavesAndRejoinsTheTrack(t *testing.T) {
	const text = line + `
faults: [{at: 10s, for: 20s, pick: cart-1 cart-2, move: {by: [0, 30], speed: 3}}]
`
	stationaryWorld(t, text, func(t *testing.T, w *World) {
		go w.moveMachines(t.Context())
		at := func(name string, x, y float64) {
			t.Helper()
			p := w.machineNamed(name).host.Position()
			require.InDelta(t, x, p.X, 0.01)
			require.InDelta(t, y, p.Y, 0.01)
		}
		time.Sleep(time.Millisecond) // avoids the instant of a position update
		lift := strikeOnce(t, w)
		time.Sleep(5 * time.Second)
		at("cart-1", 0, 15)
		at("cart-2", 10, 15)
		at("cart-3", 20, 0)
		time.Sleep(10 * time.Second)
		at("cart-1", 0, 30)
		lift()
		time.Sleep(5 * time.Second)
		at("cart-1", 0, 15)
		time.Sleep(10 * time.Second)
		at("cart-1", 0, 0)
		require.Empty(t, w.moves.trips, "it follows its track again")
	})
}

// Robots follow their tracks with every kind of mobility, and stationary robots stay in place.
func TestMobility(t *testing.T) {
	const text = `
name: moving
about: A test.
duration: 2m
world: {area: [100, 100]}
fleet:
  - {name: way, count: 2, place: {line: {from: [0, 0], to: [0, 5]}}, mobility: {waypoints: [{at: 0s, to: [0, 0]}, {at: 20s, to: [40, 0]}]}}
  - {name: round, place: {at: [0, 0]}, mobility: {patrol: {points: [[0, 0], [10, 0]], speed: 2}}}
  - {name: wild, place: {at: [50, 50]}, mobility: {random_waypoint: {speed: 5}}}
  - {name: rock, place: {at: [7, 7]}}
releases: [{version: "1.0"}]
`
	stationaryWorld(t, text, func(t *testing.T, w *World) {
		go w.moveMachines(t.Context())
		at := func(name string) fabric.Point { return w.machineNamed(name).host.Position() }
		time.Sleep(10*time.Second + time.Millisecond)
		require.Equal(t, fabric.Point{X: 20}, at("way-1"))
		require.Equal(t, fabric.Point{X: 20, Y: 5}, at("way-2"), "in formation")
		require.Equal(t, fabric.Point{}, at("round-1"), "there and back")
		require.NotEqual(t, fabric.Point{X: 50, Y: 50}, at("wild-1"))
		require.Equal(t, fabric.Point{X: 7, Y: 7}, at("rock-1"))
		time.Sleep(30 * time.Second)
		require.Equal(t, fabric.Point{X: 40}, at("way-1"), "it stays at the last")
		for _, m := range w.scenario.Machines() {
			track, err := w.scenario.Track(m, nil)
			require.NoError(t, err)
			require.InDelta(t, 0, track.At(40*time.Second).Distance(scenario.Point(at(m.Name))), 0.01, m.Name)
		}
	})
}

// The command queries every robot before it plans, and gives up on a silent one after about a second.
func TestAStartWaitsForSlowRobotsButNotForUnreachableOnes(t *testing.T) {
	slowtest.Skip(t)
	shipped := func(clog string) (imported, started time.Duration) {
		s := runScenario(t, strings.Replace(small, "{profile: local}", "{profile: local, voters: {count: 3}}", 1)+`
story: [{at: 20s, publish: "1.1"}, {at: 31s, ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [100%], soak: 1s, min_healthy: 1s}}]
faults: [{at: 30990ms, for: `+clog+`, pick: robots but voters, clog: {}}]
expect: {active: "1.1"}
`, nil)
		require.Empty(t, s.report.Unmet)
		imports := s.notes("operator", "imported")
		return imports[len(imports)-1].At, s.first("operator", "step", "ship").At
	}
	_, started := shipped("810ms")
	require.GreaterOrEqual(t, started, 31800*time.Millisecond)
	imported, started := shipped("5s") // before the import, the laptop may have to catch up
	require.Less(t, started-imported, 1500*time.Millisecond)
}
