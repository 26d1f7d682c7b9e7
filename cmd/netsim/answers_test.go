package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

const (
	fourCarts   = "fleet: [{name: r, count: 4}]"
	twoReleases = "releases: [{version: a, size: 1KiB}, {version: b, size: 2MiB}]"
	shipToAll   = "story: [{after: joined, ship: {version: b, prefetch: all, soak: 1s, min_healthy: 1s, waves: [100%]}}]"
)

// played runs a scenario made of the given lines with exact replay, and requires that no invariant
// is violated.
func played(t *testing.T, lines ...string) (*netsim.Report, source) {
	t.Helper()
	r, s := playedAnyhow(t, lines...)
	require.Empty(t, r.Violations)
	return r, s
}

// playedAnyhow is like played, but allows violations.
func playedAnyhow(t *testing.T, lines ...string) (*netsim.Report, source) {
	t.Helper()
	if testing.Short() {
		t.Skip("builds this program with a pinned runtime")
	}
	s, err := scenario.Parse("x", []byte("name: x\nabout: x\n"+strings.Join(lines, "\n")))
	require.NoError(t, err)
	r, err := exactEngine(t).run(t.Context(), source{Scenario: s}, runOptions{seed: s.Seed})
	require.NoError(t, err)
	return r, source{Scenario: s}
}

func TestRateLimitsDetermineTheDownloadTime(t *testing.T) {
	slowtest.Skip(t)
	for _, c := range []struct {
		says        string
		least, most float64
	}{
		{fourCarts, 0.3, 1},
		{fourCarts + "\nworld: {links: [{from: all, to: all, rate: 2Mbit/s}]}", 8.4, 14},
		{fourCarts + "\nworld: {links: [{from: r, to: operator, rate: 2Mbit/s, one_way: true}]}", 0.3, 1},
		{fourCarts + "\nworld: {links: [{from: all, to: all, latency: 100ms}]}", 2, 10},
		{fourCarts + "\noperators: [{name: o, up: 2Mbit/s}]", 8.4, 11},
		{fourCarts + "\noperators: [{name: o, down: 2Mbit/s, start: 3s}]", 3, 4},
		{"fleet: [{name: r, count: 4, down: 2Mbit/s}]", 8.4, 14},
		{"fleet: [{name: r, count: 4, device: {receive: 256KiB}}]", 6, 11},
	} {
		r, _ := played(t, c.says, twoReleases, shipToAll)
		took := *r.Completion[1].Fetched - *r.Completion[1].Shipped
		require.True(t, c.least <= took && took <= c.most, "%s: %.1f s", c.says, took)
		require.Empty(t, r.Idle)
	}
}

func TestVoterSettingsAreApplied(t *testing.T) {
	slowtest.Skip(t)
	const rest = "fleet: [{name: r, count: 5}, {name: s, count: 2}]\nreleases: [{version: a, size: 1KiB}]"
	r, _ := played(t, rest, "world: {voters: {prefer: s r-5 r-4}}")
	require.ElementsMatch(t, []string{"r-4", "r-5", "s-1", "s-2"}, r.Voters[0].Voters)
	r, _ = played(t, rest, "world: {voters: {count: 7}}")
	require.Len(t, r.Voters[0].Voters, 7)
	r, _ = played(t, rest, "world: {voters: {count: 1, prefer: s-2}}")
	require.Equal(t, []string{"s-2"}, r.Voters[len(r.Voters)-1].Voters)
	r, _ = played(t, fourCarts, twoReleases, "world: {voters: {count: 7}}")
	require.Contains(t, r.Idle[0], "world.voters.count is 7, but the swarm was bootstrapped with only 4")
}

func TestExpectationsDoNotAffectTheRun(t *testing.T) {
	slowtest.Skip(t)
	bare, _ := played(t, fourCarts, twoReleases, shipToAll)
	r, _ := played(t, fourCarts, twoReleases, shipToAll, "expect: {reverted: b, untouched: r-1, seed_sends: 0.5, safe_to_leave_within: 1m, converge_within: 1m, except: one-order}")
	require.Empty(t, bare.Unmet)
	require.NotEmpty(t, r.Unmet)
	require.Equal(t, bare.Digest, r.Digest)
}

func TestPreinstalledReleaseIsNotTransferred(t *testing.T) {
	r, _ := played(t, fourCarts, "releases: [{version: a, size: 8MiB, installed: true}]", "expect: {active: a}")
	require.Empty(t, r.Unmet)
	require.Less(t, r.Bytes["bulk"], uint64(1<<20))
}

func TestAdviceForALaptopThatLeavesTooSoon(t *testing.T) {
	slowtest.Skip(t)
	r, s := played(t, fourCarts, twoReleases, "duration: 3m\noperators: [{name: laptop, up: 1Mbit/s}]",
		"story: [{at: 40s, ship: {version: b, soak: 1s}}, {at: 50s, leave: laptop}]")
	require.Regexp(t, `^b: the laptop left after \d+\.\d s with [4-8]\d% uploaded: no robot can finish the download`, r.Answers[1])
	var messages strings.Builder
	require.NoError(t, exactEngine(t).advise(t.Context(), s, r, &messages))
	var b strings.Builder
	require.NoError(t, netsim.Text(&b, []*netsim.Report{r}))
	require.Regexp(t, `helps +keep the laptop online until it is safe to leave → the run ends with 4 of 4 robots updated instead of 0; safe to leave after (1[6-9]|2\d)\.`, b.String())
	require.Contains(t, b.String(), "no effect  add a base station at the laptop's position")
	require.Contains(t, messages.String(), fmt.Sprintf("rerunning them with seed %d to rule out chance\n", r.Seed+2))
	require.Contains(t, b.String(), "but b is on 0 of 4 robots\n")
	require.NotContains(t, b.String(), `increase "duration"`)
}

// Only a group that switches together waits for an offline robot.
func TestAdviceSkipsAnOfflineRobot(t *testing.T) {
	slowtest.Skip(t)
	r, s := played(t, "fleet: [{name: r, count: 5}]", "releases: [{version: a, size: 1KiB}, {version: b, size: 1KiB}]", "duration: 12m",
		"story: [{at: 1m, ship: {version: b, soak: 1s, min_healthy: 1s, waves: [100%], together: r-5}}]", "faults: [{at: 30s, for: 8m, pick: r-5, switch_off: {}}]")
	require.Regexp(t, `b: the rollout waited [45]m\d\ds for offline robots: r-5`, strings.Join(r.Answers, "\n"))
	all := netsim.Alternatives(s.Scenario, r)
	require.True(t, slices.ContainsFunc(all, func(a netsim.Alternative) bool { return a.Change == "install_deadline: 1m" }), "what the hint says is tried")
	skip := all[slices.IndexFunc(all, func(a netsim.Alternative) bool { return a.Change == "skip: r-5" })]
	without, err := exactEngine(t).run(t.Context(), s.with(skip.Scenario), runOptions{seed: r.Seed})
	require.NoError(t, err)
	require.Regexp(t, `the rollout completes after \d+\.\d s instead of 5m`, strings.Join(skip.Compare(r, without).Better, "\n"))
}

func TestHelpExampleMeetsItsExpectations(t *testing.T) {
	slowtest.Skip(t)
	example := strings.Split(strings.ReplaceAll(strings.Split(scenarioHelp, "\n\n")[1], "\n  ", "\n"), "\n")
	r, _ := played(t, example[2:]...)
	require.Empty(t, r.Unmet)
	require.Regexp(t, `^1.1 is on 5 of 6 robots after .*\n1.1: safe to leave after .*\n1.1 is not on lift-2: offline\n1.1: this plan soaks for .*$`, strings.Join(r.Answers, "\n"))
	require.InDelta(t, 1.2, r.SeedSent["1.1"], 0.21, "though the laptop has left")
	require.InDelta(t, 0.95, r.Cells[0].Peak, 0.0501)
}

func TestReportExplainsWhyARobotNeverJoined(t *testing.T) {
	r, _ := played(t, twoReleases, "duration: 1m\noperators: [{name: o, radio: wifi-mesh}]", "fleet: [{name: wired}, {name: far, radio: wifi-mesh, place: {at: [900, 0]}}]")
	require.Regexp(t, `^wired-1 never joined: radio lan cannot communicate.*\nfar-1 never joined: the nearest member is 900 m away.*$`, strings.Join(r.Answers, "\n"))
}

func TestRestoredPowerLeavesSwitchedOffRobotsOff(t *testing.T) {
	r, _ := played(t, fourCarts, twoReleases, "duration: 5m", "story: [{at: 90s, ship: {version: b}}]",
		"faults: [{at: 40s, pick: r-4, switch_off: {}}, {at: 50s, pick: r, power_cut: {restart: 5s}}]")
	require.Equal(t, []netsim.Left{{Robot: "r-4", Release: "b", Why: "offline"}}, r.Behind)
}
