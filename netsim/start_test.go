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
	// startPoll is how often untilFirstBytes reads the laptop's traffic.
	startPoll = 5 * time.Millisecond
)

// distantSwarm ships a release over clean links with a round trip of startRoundTrip. The swarm
// has been idle for over two minutes by then. r-1 to r-4 are the voters.
func distantSwarm(canary, prefetch, faults string) string {
	return fmt.Sprintf(`
name: distant
about: A test.
seed: 1
duration: %s
world: {links: [{from: all, to: all, latency: %s}], voters: {prefer: r-1 r-2 r-3 r-4}}
fleet: [{name: r, count: 6}]
operators: [{name: laptop, start: 1ms}]
releases: [{version: "1.0", size: 4KiB}, {version: "1.1", size: 1MiB}]
story: [{at: 40s, publish: "1.1"}, {at: %s, ship: {version: "1.1", first: %s, prefetch: %s}}]
faults: [%s]
`, startAt+10*time.Second, startRoundTrip/2, startAt, canary, prefetch, faults)
}

// untilFirstBytes returns the time from the operator's command until the first image bytes reach a
// robot. They are the first burst on the laptop's bulk port that is too large for documents.
func untilFirstBytes(t *testing.T, text string) (took time.Duration) {
	const burst = 12 << 10
	r := runPrepared(t, text, nil, func(w *World) {
		go func() {
			time.Sleep(time.Until(Start.Add(startAt)))
			laptop := w.machineNamed("laptop")
			port := netip.MustParseAddrPort(laptop.address(laptop.cfg.Bulk)).Port()
			sent := func() uint64 { return w.net.Traffic().Hosts[laptop.host.Index()].Ports[port].SentBytes }
			for time.Since(Start) < w.scenario.Duration {
				before := sent()
				if time.Sleep(startPoll); sent()-before >= burst {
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

// Each limit is the worst case of any schedule. It allows a whole round trip for each Raft entry,
// because an entry waits for an idle message that may have just left. A run can thus reach the limit
// exactly, and the measurement adds up to two polls.
func TestRolloutStartsInFewRoundTrips(t *testing.T) {
	fade := fmt.Sprintf("{at: %s, for: 8s, pick: r-5, loss: {rate: 100%%}}", startAt-time.Millisecond)
	for _, c := range []struct {
		name, scenario string
		limit          time.Duration
	}{
		{"all robots prefetch", distantSwarm("r-2", "all", ""), 13 * startRoundTrip},
		{"a canary that does not vote downloads alone", distantSwarm("r-6", "stage", ""), 15 * startRoundTrip},
		{"another robot is unreachable", distantSwarm("r-6", "stage", fade), 14*startRoundTrip + time.Second},
	} {
		t.Run(c.name, func(t *testing.T) { require.LessOrEqual(t, untilFirstBytes(t, c.scenario), c.limit+2*startPoll) })
	}
}
