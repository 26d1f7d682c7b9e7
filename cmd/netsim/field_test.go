package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim"
)

const tinyReleases = "releases: [{version: a, size: 1KiB}, {version: b, size: 1KiB}]"

// The power cut happens at the moment of the switch, just before or after it.
func TestACanaryThatLosesPowerWhileSwitchingIsNamed(t *testing.T) {
	slowtest.Skip(t)
	r, _ := played(t, "fleet: [{name: r, count: 6}]", tinyReleases, "story: [{after: joined, ship: {version: b, first: r-6}}]",
		"faults: [{when: trial b, pick: r-6, power_cut: {}}]")
	require.False(t, slices.ContainsFunc(r.Switches, func(s netsim.Switch) bool { return s.Release == "b" && s.Did == netsim.Committed }), "%v", r.Switches)
	hints := strings.Join(r.Hints, "\n")
	require.Contains(t, hints, "r-6 stopped reporting while updating to b: the swarm cannot determine the cause, so it waits for --silence-deadline 2m")
	require.NotRegexp(t, "--install-deadline|skip", hints, "neither helps")
}

func TestThePauseAfterARestartedCanaryIsExplained(t *testing.T) {
	slowtest.Skip(t)
	play := func(then string) *netsim.Report {
		r, _ := played(t, "duration: 40m\nfleet: [{name: r, count: 6}]", tinyReleases, "story: [{after: joined, ship: {version: b, first: r-6}}"+then+"]",
			"faults: [{when: armed b, pick: r-6, restart: {down: 4m}}]")
		return r
	}
	require.Regexp(t, `b was idle for [34]m\w* in canary, waiting for r-6: .* retried when it is ready`, strings.Join(play("").Hints, "\n"))
	steps := play(", {at: 3m, skip: r-6}").Rollouts[0].Steps
	require.Equal(t, "done", steps[len(steps)-1].Status)
	require.Less(t, steps[len(steps)-1].At, 400.0, "skip helps")
}

func TestHintForAFaultThatMissedItsStage(t *testing.T) {
	slowtest.Skip(t)
	for watch, missed := range map[string]bool{"10s": true, "2m": false} {
		r, _ := played(t, "fleet: [{name: r, count: 6}]", tinyReleases, "story: [{after: joined, ship: {version: b, final_watch: "+watch+"}}]",
			"faults: [{when: soak b + 1s, pick: r-6, new_address: {}}]")
		require.Equal(t, missed, strings.Contains(strings.Join(r.Hints, "\n"), "faults[0] started only after the rollout had completed"), watch)
	}
}

func TestViolationReportNamesTheWeakLink(t *testing.T) {
	slowtest.Skip(t)
	r, _ := playedAnyhow(t, "duration: 30m\nto_the_end: true\nworld: {profile: mesh}\noperators: [{name: o, radio: wifi-mesh}]", tinyReleases,
		"fleet: [{name: r, count: 3, radio: wifi-mesh}, {name: relay, radio: wifi-mesh, place: {at: [2, 0]}}, {name: far, radio: wifi-mesh}]",
		"faults: [{when: joined, pick: far, move: {to: [147, 0], speed: 100}}]")
	require.Greater(t, len(r.Violations), 1)
	var b strings.Builder
	require.NoError(t, netsim.Text(&b, []*netsim.Report{r}))
	require.Contains(t, b.String(), "does not see [far-1]; the best link to far-1 is from relay-1 and loses 93% of its packets")
	require.Less(t, strings.Count(b.String(), "\nVIOLATED "), len(r.Violations), "what repeats is said once")
}

// A handshake for every second report would add 80 bytes, and relaying each repeated report
// immediately would add 50.
func TestWatchingALargeMeshCostsNoHandshakes(t *testing.T) {
	slowtest.Skip(t)
	const robots, settled = 64, 420
	r, _ := played(t, "world: {profile: mesh}\nfleet: [{name: r, count: 64}]", tinyReleases, "story: [{after: joined, ship: {version: b, soak: 1h}}]")
	from, to := r.Samples[slices.IndexFunc(r.Samples, func(s netsim.Sample) bool { return s.At >= settled })], r.Samples[len(r.Samples)-1]
	require.InDelta(t, 190, float64(to.Bytes["control"]-from.Bytes["control"])/(to.At-from.At)/robots, 25, "bytes of control, by robot and second")
}
