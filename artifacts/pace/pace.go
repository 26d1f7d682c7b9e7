// Package pace limits a node's outgoing traffic, so that image transfers do not disturb gossip and
// Raft.
//
// A Shaper has one token bucket for the node, one for each peer, one for documents and one for
// control traffic. It distinguishes four classes of traffic:
//   - Control (gossip, Raft and freeze messages) never waits. It is charged to the node's bucket
//     and to the control bucket, so it delays Bulk and Talk.
//   - Talk (requests between nodes, which tolerate delay) waits for the control bucket.
//   - Manifest (manifests and other documents) waits only for earlier documents, not for its own
//     size. Otherwise a large document would time out on every attempt.
//   - Bulk (images) waits for all other traffic.
//
// A Governor halves the bulk rate when gossip probes are late or memberlist's health score rises,
// and then restores it slowly. This is additive increase and multiplicative decrease, as in TCP.
//
//	wait := s.Take(now, pace.Bulk, peer, len(part)) // then write part
//
// The types are state machines without a clock or I/O. They are not safe for concurrent use.
package pace

import (
	"math"
	"time"
)

// A Class is a traffic class. Lower values have higher priority.
type Class uint8

// The traffic classes. Raft counts as Control: like gossip, it does not share a connection with
// images and is never delayed here.
const (
	Control  Class = iota // gossip, and everything on the connections used by Raft and Talk
	Talk                  // requests before they are sent: reports, certificates, acknowledgements, proposals
	Manifest              // documents: manifests, releases, rosters, trust metadata
	Bulk                  // images
)

// String returns "control", "talk", "manifest" or "bulk".
func (c Class) String() string { return [...]string{"control", "talk", "manifest", "bulk"}[c] }

const (
	// Quantum and minQuantum are the largest and smallest write sizes under a rate limit. Other
	// traffic on the link waits for at most one such write.
	Quantum, minQuantum = 32 << 10, 4 << 10
	// floorShare limits bulk traffic to 1/floorShare of the node's rate while Look.Floor is set.
	// floorRate, in bytes per second, is the limit instead if the node has no rate limit.
	floorShare = 10
	floorRate  = 64 << 10
	// manifestShare limits documents to 1/manifestShare of the node's rate.
	manifestShare = 2
	// maxDebt limits how long Talk waits for Control traffic, which cannot be delayed. Without it,
	// Control traffic that persistently exceeds its limit would starve Talk.
	maxDebt = 10 * time.Second
)

// Limits holds rate limits in bytes per second. Zero means no limit.
type Limits struct {
	Node int64 // all outgoing traffic
	Peer int64 // bulk traffic to each peer
	// Control limits Talk, gossip and Raft together. Talk yields to the other two, but waits for
	// them at most maxDebt at a time.
	Control int64
}

// A Look is a sample of the node's condition: the health of its gossip probes, and whether it must
// conserve resources. A Shaper needs a new sample about once a second.
type Look struct {
	Strain Strain
	// Floor is true if the robot must conserve resources. Bulk traffic then continues at a tenth of
	// the node's rate.
	Floor bool
	// Members is the number of members that are online. Zero means unknown.
	Members int
	// UsualRTT is the mean round-trip time to the members at quiet times. Zero means unknown.
	UsualRTT time.Duration
}

// A Shaper computes how long to wait before sending. Create it with NewShaper.
type Shaper struct {
	limits        Limits
	node          bucket
	control       bucket
	talk          bucket // like control, but without Control traffic
	talkPaid      int    // bytes already charged as Talk that will be sent as Control
	manifests     bucket
	peers         map[string]*bucket // kept until Forget
	governor      Governor
	bulk          int64 // bulk bytes taken so far
	floor         bool
	governorLimit int64 // bytes per second; 0 means none
}

// NewShaper returns a Shaper that enforces limits.
func NewShaper(limits Limits) *Shaper {
	s := &Shaper{peers: map[string]*bucket{}}
	s.SetLimits(limits)
	return s
}

// SetLimits replaces the limits. Tokens that were already taken stay taken. A waiting caller can
// return them with Give and call Take again.
func (s *Shaper) SetLimits(limits Limits) {
	s.limits = limits
	s.node.set(s.rate())
	s.control.set(limits.Control)
	s.talk.set(limits.Control)
	s.manifests.set(limits.Node / manifestShare)
	for _, b := range s.peers {
		b.set(limits.Peer)
	}
}

// Take charges n bytes to the token buckets for class and peer, and returns how long to wait before
// sending them. A request to another node is passed to Take twice: as class Talk before it is sent,
// and as class Control when it is sent. The control token bucket is charged only once for such a
// request.
func (s *Shaper) Take(now time.Time, class Class, peer string, n int) (wait time.Duration) {
	if class == Talk {
		return s.TakeTalk(now, n, math.MaxInt64)
	}
	wait = s.node.take(now, n)
	switch class {
	case Control:
		s.charge(now, n)
		return 0
	case Manifest:
		wait = s.manifests.take(now, 0)
		s.manifests.take(now, n)
		return wait
	}
	s.bulk += int64(n)
	if s.limits.Peer == 0 {
		return wait
	}
	b := s.peers[peer]
	if b == nil {
		b = &bucket{}
		b.set(s.limits.Peer)
		s.peers[peer] = b
	}
	return max(wait, b.take(now, n))
}

// TakeTalk is like Take for class Talk, but Control traffic delays the request by at most patience. Earlier
// Talk may delay it further. A request with a deadline needs this: if Control traffic alone exceeds the
// limit, as on a Raft leader, the full delay could be too long for every attempt.
func (s *Shaper) TakeTalk(now time.Time, n int, patience time.Duration) (wait time.Duration) {
	wait = max(s.talk.take(now, 0), min(s.control.take(now, 0), patience))
	s.talk.take(now, n)
	s.control.take(now, n)
	s.talkPaid += n
	return wait
}

// charge deducts n bytes of Control traffic from the control token bucket. It skips bytes that Take
// has already deducted as class Talk. The bucket's debt is capped at the number of bytes that it
// can repay in the time maxDebt. Bytes that were deducted as Talk but not sent yet remain as a
// credit, which has the same cap.
func (s *Shaper) charge(now time.Time, n int) {
	most := maxDebt.Seconds() * float64(s.limits.Control)
	paid := min(s.talkPaid, n)
	s.talkPaid = min(s.talkPaid-paid, int(most))
	s.control.take(now, 0)
	if s.control.tokens > -most {
		s.control.tokens = max(s.control.tokens-float64(n-paid), -most)
	}
}

// Give refunds the tokens that Take charged for bytes that will not be sent.
func (s *Shaper) Give(class Class, peer string, n int) {
	if class == Talk {
		s.control.refund(n)
		s.talk.refund(n)
		s.talkPaid = max(0, s.talkPaid-n)
		return
	}
	s.node.refund(n)
	switch class {
	case Manifest:
		s.manifests.refund(n)
	case Bulk:
		s.bulk -= int64(n)
		if b := s.peers[peer]; b != nil {
			b.refund(n)
		}
	}
}

// Step returns how many of n bulk bytes the caller should pass to Take and send in one write. That
// is the amount that the current limit allows in an eighth of a second, clamped between minQuantum
// and Quantum. Without a limit, Step returns n.
func (s *Shaper) Step(n int) int {
	r := lowerLimit(s.node.rate, s.limits.Peer)
	if r == 0 {
		return n
	}
	return min(n, max(minQuantum, int(min(r/8, Quantum))))
}

// Forget discards the bucket of a peer that is no longer served.
func (s *Shaper) Forget(peer string) { delete(s.peers, peer) }

// Look updates the limits from l, a new sample of the node's condition. Call it about once a second
// during bulk transfers.
func (s *Shaper) Look(now time.Time, l Look) {
	s.floor, s.governorLimit = l.Floor, s.governor.Step(now, s.bulk, l.Strain)
	s.node.set(s.rate())
}

// rate returns the node's effective rate limit. It depends on the configured limit and on the
// latest sample passed to Shaper.Look.
func (s *Shaper) rate() int64 {
	rate := lowerLimit(s.limits.Node, s.governorLimit)
	if s.floor {
		rate = lowerLimit(rate, s.floorRate())
	}
	return rate
}

func (s *Shaper) floorRate() int64 {
	if s.limits.Node > 0 {
		return max(1, s.limits.Node/floorShare)
	}
	return floorRate
}

// Rate returns the current limit for bulk traffic in bytes per second. Zero means no limit. slowed
// is true if the Governor is throttling the traffic. floored is true if the robot is conserving
// resources; see Look.Floor.
func (s *Shaper) Rate() (bytesPerSec int64, slowed, floored bool) {
	return s.node.rate, s.governorLimit > 0, s.floor
}

// lowerLimit returns the lower of two limits, where zero means no limit.
func lowerLimit(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// A bucket is a token bucket with one token per byte. Taking more tokens than are available creates
// a debt, and the caller waits until it is repaid. Later callers wait for the earlier debt too.
type bucket struct {
	rate   int64   // bytes per second; zero is no limit
	tokens float64 // <= burst; negative while callers are waiting
	at     time.Time
}

// burst returns the capacity of the bucket: a quarter of a second at its rate, but at least
// Quantum.
func (b *bucket) burst() float64 { return float64(max(Quantum, b.rate/4)) }

// set changes the rate. A bucket that was unlimited starts full.
func (b *bucket) set(rate int64) {
	was := b.rate
	b.rate = rate
	if was == 0 {
		b.tokens = b.burst()
	}
	b.tokens = min(b.tokens, b.burst())
}

func (b *bucket) refund(n int) { b.tokens = min(b.burst(), b.tokens+float64(n)) }

func (b *bucket) take(now time.Time, n int) time.Duration {
	if b.rate == 0 {
		b.at = now
		return 0
	}
	if past := now.Sub(b.at); past > 0 && !b.at.IsZero() {
		b.tokens = min(b.burst(), b.tokens+past.Seconds()*float64(b.rate))
	}
	b.at = now
	if b.tokens -= float64(n); b.tokens >= 0 {
		return 0
	}
	return time.Duration(-b.tokens / float64(b.rate) * float64(time.Second))
}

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
