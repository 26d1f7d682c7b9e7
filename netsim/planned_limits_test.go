package netsim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

// A plan's rate limit applies to every machine that downloads or serves the release. It ends with
// the rollout, so the next release is not limited.
func TestPlanRateLimitAppliesOnlyToItsRollout(t *testing.T) {
	slowtest.Skip(t)
	const text = `
name: slow
about: A release goes out at a tenth of what the links carry, the next one as it may.
seed: 5
duration: 15m
world: {profile: local}
fleet: [{name: cart, count: 5, device: {boot: 1s}}]
base: {count: 1}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 1MiB}
  - {version: "1.2", size: 1MiB}
story:
  - {at: 20s, ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [100%], soak: 1s, min_healthy: 1s, prefetch: all, batch: 5, max_rate: 20KiB, only_when: idle}}
  - {after: done 1.1, ship: {version: "1.2", canary: 0%, canary_min: 0, waves: [100%], soak: 1s, min_healthy: 1s, prefetch: all, batch: 5}}
expect: {active: "1.2"}
`
	var during, after []int64 // upload limits, by machine
	s := runScenario(t, text, func(w *World, n Note) {
		if n.Kind != "phase" || n.Machine != "cart-1" {
			return
		}
		for _, name := range []string{"operator", "base-1", "cart-1"} {
			up := w.machineNamed(name).running().node.Status().Transfer.MaxUp
			switch {
			case strings.HasPrefix(n.Text, "staging 1.1"):
				during = append(during, up)
			case strings.HasPrefix(n.Text, "fetching 1.2"):
				after = append(after, up)
			}
		}
	})
	require.Equal(t, []int64{20 << 10, 20 << 10, 20 << 10}, during)
	require.Equal(t, []int64{0, 0, 0}, after)
	require.Empty(t, s.report.Unmet)
	for _, r := range s.allRobots() {
		took := func(version string) time.Duration {
			return s.first(r.name, "phase", "staging "+version).At - s.first(r.name, "phase", "fetching "+version).At
		}
		require.Greater(t, took("1.1"), (1<<20-32<<10)/(20<<10)*time.Second, "%s takes in no more than its rate, and what may go at once", r.name)
		require.Less(t, took("1.2"), time.Second, "%s is limited no more", r.name)
	}
}

// If the plan requires charging, a robot downloads only after its application reports that it is
// charging.
func TestPlanConditionsDelayTheDownload(t *testing.T) {
	slowtest.Skip(t)
	const wait = 30 * time.Second
	s := runScenario(t, small+`
story:
  - {at: 20s, ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [100%], soak: 1s, min_healthy: 1s, prefetch: all, batch: 5, only_when: [charging, idle]}}
expect: {active: "1.1"}
`, func(w *World, n Note) {
		if n.Kind != "fetch-waits" {
			return
		}
		time.AfterFunc(wait, func() {
			for _, r := range w.allRobots() {
				if l := r.running(); r.name == n.Machine && l != nil {
					_, err := l.node.SetConditions(node.ConditionsRequest{Words: map[node.Condition]bool{node.Charging: true}, Seconds: 600})
					require.NoError(t, err)
				}
			}
		})
	})
	require.Empty(t, s.report.Unmet)
	for _, r := range s.allRobots() {
		waits := s.first(r.name, "fetch-waits", "unset condition: charging (rollout plan)").At
		on := s.first(r.name, "fetch-goes-on", "").At
		require.InDelta(t, wait.Seconds(), (on - waits).Seconds(), 1.5)
		require.Greater(t, s.first(r.name, "commit", "1.1").At, on)
	}
}

// A rehearsal keeps the plan's rate limits and drops its conditions.
func TestRehearsalKeepsRateLimitsAndDropsConditions(t *testing.T) {
	p := rollout.DefaultPlan()
	p.Created, p.Expires = 1, 1000
	p.Limit(rollout.Transfer{UpBytesPerSec: 20 << 10, OnlyWhen: rollout.WhenCharging})
	r := &release{Release: &manifest.Release{Component: "app", Version: "1.1", Counter: 2}}
	w := &World{rehearsed: &p, swarm: "model"}
	got := w.rehearsedPlan(r)
	require.Equal(t, rollout.Transfer{UpBytesPerSec: 20 << 10}, got.Transfer)
	require.NoError(t, got.Check())
	p.Limit(rollout.Transfer{OnlyWhen: rollout.WhenStill})
	require.NoError(t, w.rehearsedPlan(r).Check(), "no limits are left")
}
