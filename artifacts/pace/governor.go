package pace

import "time"

const (
	// probeSlack is the extra round-trip time from which a gossip probe counts as late. It allows
	// for two queues filled by bulk traffic, one in each direction. With the lan profile, a probe
	// times out after 500 ms.
	probeSlack = 200 * time.Millisecond
	// singleProbeSlack replaces probeSlack if the previous probe was on time. A briefly full queue,
	// possibly at the other member, does no harm, while halving a seed's rate delays the whole
	// swarm by 2.5 s.
	singleProbeSlack = 2 * probeSlack
	// minCutInterval is the minimum time between two halvings of the rate. It lasts until the next
	// probe, which shows the effect of the previous halving.
	minCutInterval = 2 * time.Second
	// minBulkRate is the lowest limit for bulk traffic, in bytes per second. A lower rate would
	// hardly ever complete a transfer, and this rate is harmless.
	minBulkRate = 16 << 10
	// recovery is the fraction of the rate before the first halving that is restored each second.
	recovery = 0.05
)

// Strain summarizes the health of the gossip probes as one member sees it.
type Strain struct {
	// Probes counts the probes that got a response. If it is unchanged, there is no new sample.
	Probes uint64
	// Trip is the round-trip time of the latest probe. Least is the round-trip time to the same
	// member without queueing delay. Zero means unknown.
	Trip, Least time.Duration
	// Score is memberlist's health score. Zero is healthy, and it rises when probes fail.
	Score int
}

// A Governor throttles bulk traffic while gossip probes are late or fail. Its zero value imposes no
// limit.
type Governor struct {
	limit, full float64 // bytes per second; limit 0 means none; the limit is lifted when it reaches full
	at, lastCut time.Time
	sent        int64
	lastStrain  Strain
	wasLate     bool // the previous probe was late by probeSlack
}

// Step returns the limit for bulk traffic in bytes per second, or zero for no limit. sent is the
// total number of bulk bytes sent so far, and s is the current health of the probes.
func (g *Governor) Step(now time.Time, sent int64, s Strain) int64 {
	past := now.Sub(g.at)
	first := g.at.IsZero()
	bad := g.congested(s)
	rate := 0.0
	if past > 0 && !first {
		rate = float64(sent-g.sent) / past.Seconds()
	}
	g.at, g.sent, g.lastStrain = now, sent, s
	switch {
	case first:
	case bad && now.Sub(g.lastCut) >= minCutInterval:
		g.halve(now, rate)
	case !bad && g.limit > 0:
		if g.limit += g.full * recovery * past.Seconds(); g.limit >= g.full {
			g.limit, g.full = 0, 0
		}
	}
	return int64(g.limit)
}

// congested processes a new sample and reports whether it indicates congestion. It does if a probe
// was very late, two consecutive probes were late, or this node's health score has risen.
func (g *Governor) congested(s Strain) bool {
	bad := s.Score > g.lastStrain.Score
	if s.Probes != g.lastStrain.Probes && s.Least > 0 {
		late := s.lateBy(probeSlack)
		bad = bad || late && g.wasLate || s.lateBy(singleProbeSlack)
		g.wasLate = late
	}
	return bad
}

// lateBy reports whether the latest probe took more than twice its usual time, and at least slack
// longer than usual.
func (s Strain) lateBy(slack time.Duration) bool {
	return s.Trip > 2*s.Least && s.Trip-s.Least >= slack
}

// halve sets the limit to half of the measured rate, which may be below the previous limit.
func (g *Governor) halve(now time.Time, rate float64) {
	if g.limit > 0 {
		rate = min(rate, g.limit)
	}
	if rate < minBulkRate {
		return // bulk traffic is too slow to be the cause
	}
	g.lastCut = now
	g.full = max(g.full, rate)
	g.limit = max(rate/2, minBulkRate)
}
