package netsim

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// fadingSwarm is a new swarm whose robots are each unreachable for 5 s in every 20 s. The fades are
// staggered, so there is no moment at which all four are reachable.
func fadingSwarm(seed int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `
name: fading
about: A test.
seed: %d
duration: 90s
fleet: [{name: r, count: 4}]
releases: [{version: "1.0", size: 64KiB}]
faults:
`, seed)
	for i := range 16 {
		at := 160*time.Millisecond + time.Duration(seed-1)*time.Second + time.Duration(i)*5*time.Second
		fmt.Fprintf(&b, "  - {at: %s, for: 5s, pick: r-%d, loss: {rate: 100%%}}\n", at, 4-i%4)
	}
	return b.String()
}

func TestNewSwarmStartsDespiteFades(t *testing.T) {
	slowtest.Skip(t)
	for seed := 1; seed <= 4; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := runScenario(t, fadingSwarm(seed), nil)
			require.Empty(t, r.report.Violations)
			require.Contains(t, r.report.Completed, "1.0")
			t.Logf("genesis after %s, committed after %.1f s", r.first("", "genesis", "").At, r.report.Completed["1.0"])
			require.Less(t, r.report.Completed["1.0"], 45.0)
		})
	}
}

const (
	startRoundTrip = 200 * time.Millisecond
	startAt        = 3 * time.Minute
)

// distantSwarm ships a release over clean links with a round trip of startRoundTrip. The swarm
// has been idle for over two minutes by then. r-1 to r-4 are the voters.
func distantSwarm(seed int, canary, prefetch, faults string) string {
	return fmt.Sprintf(`
name: distant
about: A test.
seed: %d
duration: %s
world: {links: [{from: all, to: all, latency: %s}], voters: {prefer: r-1 r-2 r-3 r-4}}
fleet: [{name: r, count: 6}]
operators: [{name: laptop, start: 1ms}]
releases: [{version: "1.0", size: 4KiB}, {version: "1.1", size: 1MiB}]
story: [{at: 40s, publish: "1.1"}, {at: %s, ship: {version: "1.1", first: %s, prefetch: %s}}]
faults: [%s]
`, seed, startAt+10*time.Second, startRoundTrip/2, startAt, canary, prefetch, faults)
}

// untilFirstBytes returns the time from the operator's command until the first image bytes reach a
// robot. They are the first burst on the laptop's bulk port that is too large for documents.
func untilFirstBytes(t *testing.T, text string) (took time.Duration) {
	const step, burst = 5 * time.Millisecond, 12 << 10
	r := runPrepared(t, text, nil, func(w *World) {
		go func() {
			time.Sleep(time.Until(Start.Add(startAt)))
			laptop := w.machineNamed("laptop")
			port := netip.MustParseAddrPort(laptop.address(laptop.cfg.Bulk)).Port()
			sent := func() uint64 { return w.net.Traffic().Hosts[laptop.host.Index()].Ports[port].SentBytes }
			for time.Since(Start) < w.scenario.Duration {
				before := sent()
				if time.Sleep(step); sent()-before >= burst {
					took = time.Since(Start) - startAt + startRoundTrip/2
					return
				}
			}
		}()
	})
	require.Empty(t, r.report.Violations)
	require.NotZero(t, took, "no image bytes were sent")
	t.Logf("first bytes after %s, %.1f round trips", took, took.Seconds()/startRoundTrip.Seconds())
	return took
}

// Random timers add up to about two round trips to a run, mostly because a Raft entry waits for an idle
// message that is in flight. They never shorten it. The test therefore judges the fastest of several runs,
// and each limit is close to that minimum. At least one run in five meets it.
func TestRolloutStartsInFewRoundTrips(t *testing.T) {
	const runs = 60
	fade := fmt.Sprintf("{at: %s, for: 8s, pick: r-5, loss: {rate: 100%%}}", startAt-time.Millisecond)
	for _, c := range []struct {
		name, canary, prefetch, faults string
		roundTrips                     float64
	}{
		{"all robots prefetch", "r-2", "all", "", 12.4},
		{"a canary that does not vote downloads alone", "r-6", "stage", "", 13.9},
		{"another robot is unreachable", "r-6", "stage", fade, 17.5}, // with a second's wait for it
	} {
		t.Run(c.name, func(t *testing.T) {
			limit := time.Duration(c.roundTrips * float64(startRoundTrip))
			for seed := 1; seed <= runs; seed++ { // with the deterministic runtime, one seed repeats its timers
				if untilFirstBytes(t, distantSwarm(seed, c.canary, c.prefetch, c.faults)) < limit {
					return
				}
			}
			t.Fatalf("each of %d runs took at least %.1f round trips", runs, c.roundTrips)
		})
	}
}
