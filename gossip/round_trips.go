package gossip

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// roundTrips stores the probe round-trip time of each member. It is safe for concurrent use.
type roundTrips struct {
	mu     sync.Mutex
	of     [member.MaxMembers]time.Duration // zero is unknown
	newest Probe
}

// A Probe describes the latest successful probe. Count is the total so far, so an unchanged Count
// means no new data. Trip is the probe's round-trip time. Least is the member's previous RoundTrip
// estimate, or zero for its first probe.
type Probe struct {
	Count       uint64
	Trip, Least time.Duration
}

// Probe returns the latest successful probe.
func (m *Membership) Probe() Probe {
	m.roundTrips.mu.Lock()
	defer m.roundTrips.mu.Unlock()
	return m.roundTrips.newest
}

// record adds a round-trip sample. The estimate tracks the minimum, because queueing only adds
// delay. It may rise by an eighth per sample, because robots move.
func (t *roundTrips) record(i member.Index, rtt time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.newest = Probe{t.newest.Count + 1, rtt, t.of[i]}
	if old := t.of[i]; old > 0 {
		rtt = min(rtt, old+old/8)
	}
	t.of[i] = max(rtt, time.Nanosecond)
}

// RoundTrip estimates the round-trip time to a member without queueing delay. On a radio mesh it
// reflects the hop count. Zero means unknown, which is common at first because members are probed
// one at a time.
func (m *Membership) RoundTrip(i member.Index) time.Duration {
	if i >= member.MaxMembers {
		return 0
	}
	m.roundTrips.mu.Lock()
	defer m.roundTrips.mu.Unlock()
	return m.roundTrips.of[i]
}
