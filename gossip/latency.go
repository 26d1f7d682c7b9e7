package gossip

import (
	"context"
	"math/bits"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// longRoundTrip is the longest round trip with which an indirect probe fits into the probe interval of
	// the LAN profile. Above it, as between two satellite links, every lost packet causes a suspicion.
	longRoundTrip = 750 * time.Millisecond
	// longMeshRoundTrip is the same for the mesh profile.
	longMeshRoundTrip = 500 * time.Millisecond
	// The latency becomes high if highFrom of the last eight samples were long, and stays high while highWhile
	// were. A few long dials mean nothing, because a dial whose first packet is lost takes a second.
	highFrom, highWhile = 7, 3
	// probesPerSample is the number of probes that make one sample, which is long only if all of them were. A
	// burst of traffic on a radio thus has no effect.
	probesPerSample = 8
)

// A latencyMonitor detects that the round trips to other members are too long for the profile. With the LAN
// profile it measures TCP handshakes, because memberlist reports no late probe. The mesh profile rarely dials,
// but waits long enough for its probes. It is safe for concurrent use.
type latencyMonitor struct {
	mu     sync.Mutex
	recent uint8 // one bit for each of the last samples; set if it was long
	high   bool

	probes        int // since the last sample
	hadShortProbe bool
}

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// measure returns a dial function that records its durations, and calls changed when isHigh changes.
func (l *latencyMonitor) measure(dial dialFunc, changed func()) dialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		began := time.Now()
		conn, err := dial(ctx, addr)
		if err == nil && l.record(time.Since(began)) {
			changed()
		}
		return conn, err
	}
}

// record adds the duration of a dial, and reports whether isHigh has changed.
func (l *latencyMonitor) record(took time.Duration) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addSample(took > longRoundTrip)
}

// recordProbe is like record, for the round trip of a probe of the mesh profile.
func (l *latencyMonitor) recordProbe(took time.Duration) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hadShortProbe = l.hadShortProbe || took <= longMeshRoundTrip
	if l.probes++; l.probes < probesPerSample {
		return false
	}
	changed = l.addSample(!l.hadShortProbe)
	l.probes, l.hadShortProbe = 0, false
	return changed
}

// addSample reports whether isHigh has changed. The caller holds mu.
func (l *latencyMonitor) addSample(isLong bool) (changed bool) {
	l.recent <<= 1
	if isLong {
		l.recent |= 1
	}
	was, long := l.high, bits.OnesCount8(l.recent)
	l.high = long >= highFrom || was && long >= highWhile
	return l.high != was
}

func (l *latencyMonitor) isHigh() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.high
}

// allowLongRoundTrips changes the timers of the LAN or mesh profile for round trips of up to two seconds.
// Other members may keep the usual timers.
func allowLongRoundTrips(p Profile, c *memberlist.Config) {
	c.ProbeTimeout = 2 * time.Second     // also limits the probes that this node makes for other members
	c.ProbeInterval = 3 * c.ProbeTimeout // an indirect probe takes two more round trips
	// Both of these multiply the probe interval, which is long already.
	c.AwarenessMaxMultiplier = 1
	c.SuspicionMult = 3
	c.SuspicionMaxTimeoutMult = 2
	if p == Mesh { // a congested radio still needs the usual backoff of 24 s, and as much time to refute a suspicion
		c.AwarenessMaxMultiplier = 4
		c.SuspicionMaxTimeoutMult = 5
	}
}
