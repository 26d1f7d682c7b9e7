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
	// The latency becomes high if highFrom of the last eight dials were long, and stays high while highWhile
	// were. A few long dials mean nothing, because a dial whose first packet is lost takes a second.
	highFrom, highWhile = 7, 3
)

// A latencyMonitor detects that the round trips to other members are too long for the LAN profile. It
// measures TCP handshakes, because memberlist reports no late probe. It is safe for concurrent use.
type latencyMonitor struct {
	mu     sync.Mutex
	recent uint8 // one bit for each of the last successful dials; set if the dial was long
	high   bool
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
	l.recent <<= 1
	if took > longRoundTrip {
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

// allowLongRoundTrips changes the timers of the LAN profile for round trips of up to two seconds. Other
// members may keep the usual timers.
func allowLongRoundTrips(c *memberlist.Config) {
	c.ProbeTimeout = 2 * time.Second     // also limits the probes that this node makes for other members
	c.ProbeInterval = 3 * c.ProbeTimeout // an indirect probe takes two more round trips
	// Both of these multiply the probe interval, which is long already.
	c.AwarenessMaxMultiplier = 1
	c.SuspicionMult = 3
	c.SuspicionMaxTimeoutMult = 2
}
