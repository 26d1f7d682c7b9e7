package delay

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

const ms = time.Millisecond

// A link is a bottleneck that its senders share equally. Each has its own queue, and would keep it full.
type link struct {
	capacity func(at time.Duration) float64 // bytes per second
	rtt      time.Duration
	maxQueue time.Duration
	jitter   time.Duration // adds 60 to 100 % of it to each round trip
	senders  int           // one more starts every 100 ms
}

// A sender is a Limiter with one TCP connection.
type sender struct {
	Limiter
	queue   float64 // bytes
	flights []flight
	stats   tcpinfo.Stats
	ready   time.Duration
}

// A flight is data that has left the queue.
type flight struct {
	bytes      float64
	acked, rtt time.Duration
}

// write processes the acknowledgements, and writes as much as the window and the queue allow.
func (s *sender) write(at time.Duration, room float64) {
	for ; len(s.flights) > 0 && s.flights[0].acked <= at; s.flights = s.flights[1:] {
		s.stats.RTT += (s.flights[0].rtt - s.stats.RTT) / 8
		s.stats.Packets++
	}
	if at < s.ready {
		return
	}
	now, unacked := time.Unix(1000, 0).Add(at), s.queue
	for _, f := range s.flights {
		unacked += f.bytes
	}
	s.stats.Unacked = int64(unacked)
	s.Observe(now, "peer", s.stats)
	for s.queue < room {
		n := s.Step(now, 4<<10)
		if s.ready = at + s.Admit(now, "peer", n); s.ready > at {
			return
		}
		s.queue += float64(n)
	}
}

// run sends for a minute. It returns the share of the capacity that was used, the 95th percentile of
// the first sender's queueing delay, and the mean number of senders with a queue, all from second 10 on.
func (k link) run(l Limiter) (used float64, p95 time.Duration, waiting float64) {
	const warmUp = 10 * time.Second
	var senders []*sender
	var sent, possible float64 // bytes
	var delays []time.Duration
	random := rand.New(rand.NewPCG(1, 2))
	for at := time.Duration(0); at < time.Minute; at += ms {
		if len(senders) < k.senders && at%(100*ms) == 0 {
			senders = append(senders, &sender{Limiter: l, stats: tcpinfo.Stats{RTT: k.rtt, MinRTT: k.rtt}})
		}
		if at == warmUp {
			sent, possible, delays, waiting = 0, 0, nil, 0
		}
		capacity, busy := k.capacity(at), 0.0
		for _, s := range senders {
			if s.write(at, capacity*k.maxQueue.Seconds()); s.queue > 0 {
				busy++
			}
		}
		for i, s := range senders {
			share := capacity / max(busy, 1)
			delay, drained := time.Duration(s.queue/share*float64(time.Second)), min(s.queue, share*ms.Seconds())
			if trip := k.rtt + time.Duration(float64(k.jitter)*(0.6+0.4*random.Float64())); drained > 0 {
				s.flights = append(s.flights, flight{drained, at + trip, trip + delay})
			}
			if s.queue, sent = s.queue-drained, sent+drained; i == 0 {
				delays = append(delays, delay)
			}
		}
		possible, waiting = possible+capacity*ms.Seconds(), waiting+busy
	}
	slices.Sort(delays)
	return sent / possible, delays[len(delays)*95/100], waiting / float64(len(delays))
}

func constant(mbits float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return mbits * 1e6 / 8 }
}

func TestLimiterKeepsTheQueueShortAndTheLinkFull(t *testing.T) {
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
		"local":             {link{constant(20), 2 * ms, 200 * ms, 0, 1}, 0.95, 50 * ms},
		"distant":           {link{constant(20), 60 * ms, 200 * ms, 0, 1}, 0.95, 50 * ms},
		"narrow and deep":   {link{constant(2), 30 * ms, 500 * ms, 0, 1}, 0.9, 60 * ms},
		"capacity changes":  {link{videoStarts, 20 * ms, 200 * ms, 0, 1}, 0.9, 50 * ms},
		"short queue":       {link{constant(20), 20 * ms, 50 * ms, 0, 1}, 0.999, 60 * ms},
		"jitter, not queue": {link{constant(20), 40 * ms, 20 * ms, 150 * ms, 1}, 0.95, 30 * ms},
		"shared channel":    {link{constant(20), 6 * ms, 100 * ms, 0, 13}, 0.95, 50 * ms},
	} {
		for _, strict := range []bool{false, true} {
			used, p95, _ := c.run(Limiter{Strict: strict})
			require.GreaterOrEqual(t, used, c.used, "%s, strict: %t", name, strict)
			require.LessOrEqual(t, p95, c.p95, "%s, strict: %t", name, strict)
		}
	}
}

// report observes a stream for 2 s, with a new round-trip sample and 100 kB in flight each time.
func report(now time.Time, each func(now time.Time, s tcpinfo.Stats)) time.Time {
	for i := range 40 {
		now = now.Add(Interval)
		each(now, tcpinfo.Stats{RTT: time.Duration(i), Unacked: 100_000})
	}
	return now
}

func with(s tcpinfo.Stats, minRTT, queue time.Duration) tcpinfo.Stats {
	s.MinRTT, s.RTT = minRTT, s.RTT+minRTT+queue
	return s
}

func TestOneDelayedPeerLimitsNothing(t *testing.T) {
	var l Limiter
	now := report(time.Unix(1000, 0), func(now time.Time, s tcpinfo.Stats) {
		l.Observe(now, "congested", with(s, 10*ms, time.Second))
		l.Observe(now, "near", with(s, 10*ms, 2*ms))
		require.Zero(t, l.Admit(now, "near", 100_000))
	})
	require.Zero(t, l.Limit(now))
}

func TestAStalledStreamDoesNotHoldTheWindow(t *testing.T) {
	l, now := Limiter{Strict: true}, time.Unix(1000, 0)
	idle, stalled := tcpinfo.Stats{RTT: 10 * ms, MinRTT: 10 * ms}, tcpinfo.Stats{RTT: 10 * ms, MinRTT: 10 * ms, Unacked: 100_000}
	l.Observe(now, "faded", idle)
	require.Zero(t, l.Admit(now, "faded", 100_000))
	l.Observe(now, "other", idle)
	require.Positive(t, l.Admit(now, "other", 1000))

	now = now.Add(200 * ms)
	l.Observe(now, "faded", stalled)
	require.Positive(t, l.Admit(now, "faded", 1000))
	require.Zero(t, l.Admit(now, "other", 1000))
}

// On a crowded channel, even the smallest window waits behind the other members' packets.
func TestTheDelayOfACrowdedChannelIsNoBaseline(t *testing.T) {
	for _, shared := range []bool{false, true} {
		l, now := Limiter{Strict: true, Shared: shared}, time.Unix(1000, 0)
		l.Local(tcpinfo.Stats{MinRTT: 5 * ms})
		for range 4 {
			now = report(now, func(now time.Time, s tcpinfo.Stats) {
				s.Unacked = minWindow
				l.Observe(now, "peer", l.Local(with(s, 300*ms, 0))) // opened on the busy channel
			})
		}
		require.Equal(t, shared, l.Tight(now) > 0)
	}
}

func TestLimitEndsWithTheTransfer(t *testing.T) {
	var l Limiter
	now := report(time.Unix(1000, 0), func(now time.Time, s tcpinfo.Stats) { l.Observe(now, "peer", with(s, 10*ms, 300*ms)) })
	require.Positive(t, l.Limit(now))
	require.Positive(t, l.Admit(now, "peer", 1000))
	require.Zero(t, l.Limit(now.Add(idleTime)))
	require.Zero(t, l.Admit(now.Add(idleTime), "peer", 1000))
}

func TestStrictLimiterYieldsSoonerOnShortPaths(t *testing.T) {
	for _, c := range []struct {
		strict  bool
		minRTT  time.Duration
		limited bool
	}{{true, ms, true}, {false, ms, false}, {true, 60 * ms, false}} {
		l := Limiter{Strict: c.strict}
		now := report(time.Unix(1000, 0), func(now time.Time, s tcpinfo.Stats) { l.Observe(now, "peer", with(s, c.minRTT, 45*ms)) })
		require.Equal(t, c.limited, l.Limit(now) > 0, "%+v", c)
	}
}

// A lossy channel's round trip is too noisy for the strictest limit, but its other traffic needs a short queue too.
func TestStrictLimiterKeepsALocalChannelsQueueShort(t *testing.T) {
	used, p95, _ := link{capacity: func(time.Duration) float64 { return 2.5e6 }, rtt: 6 * ms, maxQueue: time.Second, senders: 8}.run(Limiter{Strict: true})
	require.Greater(t, used, 0.95)
	require.Less(t, p95, target)
}
