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
	// longRoundTrip is close to the probe interval of the LAN profile. A probe with a longer round trip
	// fails, so members on two satellite links would suspect each other all the time. The limit is above
	// one second, which a dial takes if its first packet is lost.
	longRoundTrip = 1500 * time.Millisecond
	// longDials is how many of the last eight dials must be long before the node probes more slowly.
	longDials = 3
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

// record adds the duration of a dial, and reports whether isHigh has changed. The latency stays high
// until no recent dial was long, because each change restarts memberlist.
func (l *latencyMonitor) record(took time.Duration) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent <<= 1
	if took > longRoundTrip {
		l.recent |= 1
	}
	was, long := l.high, bits.OnesCount8(l.recent)
	l.high = long >= longDials || was && long > 0
	return l.high != was
}

func (l *latencyMonitor) isHigh() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.high
}

// allowLongRoundTrips changes the timers of the LAN profile for round trips of up to dialTimeout. Only
// this node's own probes and suspicions change, so other members may keep the usual timers.
func allowLongRoundTrips(c *memberlist.Config) {
	c.ProbeInterval = c.ProbeTimeout + 2*dialTimeout // an indirect probe takes two round trips
	c.DisableTcpPings = true                         // they would repeat every probe
	// Both of these multiply the probe interval, which is long already.
	c.AwarenessMaxMultiplier = 1
	c.SuspicionMult = 3
	c.SuspicionMaxTimeoutMult = 2
}
