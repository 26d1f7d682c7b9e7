package pace

import "time"

const (
	// probeSlack is how much longer than usual a probe must take before it counts. Bulk may
	// keep two queues filled that it passes, one on its way and one on its answer's. On a lan
	// it is lost after 500 ms.
	probeSlack = 200 * time.Millisecond
	// loneSlack takes its place for a probe that follows one in time. Queues that are full for a
	// moment, the other member's maybe, harm nobody, and a halving costs a seed's whole swarm 2.5 s.
	loneSlack = 2 * probeSlack
	// minCutInterval is the least time between two halvings: as long as until the next
	// probe, which shows what the last one did.
	minCutInterval = 2 * time.Second
	// minBulkRate is the rate below which bulk is not slowed: it would never arrive, and
	// harms nobody.
	minBulkRate = 16 << 10
	// recovery of the rate before the first halving comes back each second.
	recovery = 0.05
)

// Strain is how the members that probe each other fare, as one of them sees it.
type Strain struct {
	// Probes counts the answered ones: as long as it is the same, nothing is new.
	Probes uint64
	// Trip is how long the newest took there and back; Least is what that member
	// takes without queues. Zero is unknown.
	Trip, Least time.Duration
	// Score is memberlist's own health score: 0 is well, it rises when answers fail.
	Score int
}

// A Governor slows bulk down while probes suffer. Its zero value slows nothing.
type Governor struct {
	limit, full float64 // bytes per second; limit 0 is none; full is what comes back in the end
	at, lastCut time.Time
	sent        int64
	lastStrain  Strain
	wasLate     bool // the last probe, by probeSlack
}

// Step takes how many bytes of bulk have been sent in all, and how the members fare,
// and returns the limit for bulk in bytes per second; zero is none.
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

// congested takes the news, and reports whether it is bad: a probe was very late, a second one
// in a row was late, or this node has become worse.
func (g *Governor) congested(s Strain) bool {
	bad := s.Score > g.lastStrain.Score
	if s.Probes != g.lastStrain.Probes && s.Least > 0 {
		late := s.lateBy(probeSlack)
		bad = bad || late && g.wasLate || s.lateBy(loneSlack)
		g.wasLate = late
	}
	return bad
}

// lateBy reports whether the newest probe took more than twice its usual time, and slack more.
func (s Strain) lateBy(slack time.Duration) bool {
	return s.Trip > 2*s.Least && s.Trip-s.Least >= slack
}

// halve halves what is sent, not what might be.
func (g *Governor) halve(now time.Time, rate float64) {
	if g.limit > 0 {
		rate = min(rate, g.limit)
	}
	if rate < minBulkRate {
		return // whatever hurts, it is not this
	}
	g.lastCut = now
	g.full = max(g.full, rate)
	g.limit = max(rate/2, minBulkRate)
}
