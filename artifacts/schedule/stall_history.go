package schedule

import "time"

const (
	// stallFactor is the ratio of the request timeout to the longest recent stall.
	stallFactor = 2
	// stallHalfLife is the half-life of the recorded longest stall.
	stallHalfLife = 30 * time.Second
)

// stallHistory tracks the longest recent silence after which a peer resumed sending. On a saturated
// channel, all healthy peers stall. A fixed timeout would then request everything twice and add to
// the congestion. Only stalls that end are recorded, so peers that never respond do not affect the
// timeout.
type stallHistory struct {
	longest time.Duration // halved every stallHalfLife
	at      time.Time     // when longest was last halved, or was zero
}

// record adds a stall that has ended.
func (l *stallHistory) record(d time.Duration) { l.longest = max(l.longest, d) }

// decay halves the longest stall once for each stallHalfLife that has passed.
func (l *stallHistory) decay(now time.Time) {
	if l.longest == 0 || l.at.IsZero() {
		l.at = now
	}
	for ; now.Sub(l.at) >= stallHalfLife; l.at = l.at.Add(stallHalfLife) {
		l.longest /= 2
	}
}

// timeout returns the request timeout for a peer that has not timed out before.
func (l *stallHistory) timeout() time.Duration {
	return min(max(MinPatience, stallFactor*l.longest), MaxPatience)
}
