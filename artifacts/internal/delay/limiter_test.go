package delay

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/internal/tcp"
)

// A link is a bottleneck with a queue, and a sender that would keep the queue full.
type link struct {
	capacity func(at time.Duration) float64 // bytes per second
	rtt      time.Duration
	maxQueue time.Duration
	jitter   time.Duration // adds 60 to 100 % of it to each round trip
}

// run sends for a minute. It returns the share of the capacity that was used, and the 95th
// percentile of the queueing delay, both from second 5 on.
func (k link) run() (used float64, p95 time.Duration) {
	const step, warmUp = time.Millisecond, 5 * time.Second
	var l Limiter
	var queue, sent, possible float64 // bytes
	var delays []time.Duration
	var ready time.Duration
	start, random := time.Unix(1000, 0), rand.New(rand.NewPCG(1, 2))
	for at := time.Duration(0); at < time.Minute; at += step {
		capacity := k.capacity(at)
		delay := func() time.Duration { return time.Duration(queue / capacity * float64(time.Second)) }
		for at >= ready && delay() < k.maxQueue {
			n := l.Step(16 << 10)
			ready, queue = at+l.Take(start.Add(at), n), queue+float64(n)
		}
		drained := min(queue, capacity*step.Seconds())
		queue -= drained
		if delays = append(delays, delay()); at%Interval == 0 {
			seen := delays[max(0, len(delays)-1-int(k.rtt/step))] + time.Duration(float64(k.jitter)*(0.6+0.4*random.Float64()))
			l.Observe(start.Add(at), "peer", tcp.Stats{RTT: k.rtt + seen, MinRTT: k.rtt})
		}
		if at >= warmUp {
			sent, possible = sent+drained, possible+capacity*step.Seconds()
		}
	}
	delays = delays[warmUp/step:]
	slices.Sort(delays)
	return sent / possible, delays[len(delays)*95/100]
}

func constant(mbits float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return mbits * 1e6 / 8 }
}

func TestLimiterKeepsTheQueueShortAndTheLinkFull(t *testing.T) {
	const ms = time.Millisecond
	videoStarts := func(at time.Duration) float64 {
		if at > 20*time.Second && at < 40*time.Second {
			return 12e6 / 8
		}
		return 20e6 / 8
	}
	for name, c := range map[string]struct {
		link
		used float64
		p95  time.Duration
	}{
		"local":             {link{constant(20), 2 * ms, 200 * ms, 0}, 0.95, 50 * ms},
		"distant":           {link{constant(20), 60 * ms, 200 * ms, 0}, 0.95, 50 * ms},
		"narrow and deep":   {link{constant(2), 30 * ms, 500 * ms, 0}, 0.9, 60 * ms},
		"capacity changes":  {link{videoStarts, 20 * ms, 200 * ms, 0}, 0.9, 50 * ms},
		"short queue":       {link{constant(20), 20 * ms, 50 * ms, 0}, 0.999, 60 * ms},
		"jitter, not queue": {link{constant(20), 40 * ms, 20 * ms, 150 * ms}, 0.95, 30 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			used, p95 := c.run()
			require.GreaterOrEqual(t, used, c.used)
			require.LessOrEqual(t, p95, c.p95)
		})
	}
}

func TestOneDelayedPeerLimitsNothing(t *testing.T) {
	var l Limiter
	now := time.Unix(1000, 0)
	for range 100 {
		now = now.Add(Interval)
		l.Observe(now, "near", tcp.Stats{RTT: 12 * time.Millisecond, MinRTT: 10 * time.Millisecond})
		l.Observe(now.Add(Interval/2), "congested", tcp.Stats{RTT: time.Second, MinRTT: 10 * time.Millisecond})
		require.Zero(t, l.Take(now, 100_000))
	}
	require.Zero(t, l.Limit(now))
}

func TestLimitEndsWithTheTransfer(t *testing.T) {
	var l Limiter
	now := time.Unix(1000, 0)
	for range 10 {
		now = now.Add(Interval)
		l.Observe(now, "peer", tcp.Stats{RTT: time.Second, MinRTT: 10 * time.Millisecond})
		l.Take(now, 100_000)
	}
	require.Positive(t, l.Limit(now))
	require.Zero(t, l.Limit(now.Add(idleTime)))
	require.Zero(t, l.Take(now.Add(idleTime), 100_000))
}

func TestStrictLimiterYieldsSoonerOnShortPaths(t *testing.T) {
	for _, c := range []struct {
		strict  bool
		minRTT  time.Duration
		limited bool
	}{{true, time.Millisecond, true}, {false, time.Millisecond, false}, {true, 60 * time.Millisecond, false}} {
		l, now := Limiter{Strict: c.strict}, time.Unix(1000, 0)
		for range 10 {
			now = now.Add(Interval)
			l.Observe(now, "peer", tcp.Stats{RTT: c.minRTT + 45*time.Millisecond, MinRTT: c.minRTT})
			l.Take(now, 100_000)
		}
		require.Equal(t, c.limited, l.Limit(now) > 0, "%+v", c)
	}
}
