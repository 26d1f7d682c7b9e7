package netsim

import (
	"time"

	"github.com/starling-swarm/starling/netsim/exact"
)

// The amount of garbage is estimated from network traffic. The runtime's heap statistics would be
// more accurate, but they vary between runs, and the timing of collections must be deterministic.
const (
	// Estimated bytes of garbage per network event, per byte of gossip (which is compressed and
	// describes many members), and per byte of other traffic.
	perEvent, perGossipByte, perByte = 2 << 10, 100, 6
	// A collection scans all live memory, so a larger swarm collects after more garbage. The
	// threshold grows quickly for the first robots, and slowly for a swarm that already fills the
	// host's memory.
	collectAfter, collectAfterEach   = 100 << 20, 3 << 18
	firstRobots, afterEachOfTheFirst = 100, 10 << 20
	collectEvery                     = 10 * time.Minute
	// gcCheckInterval is short because many joining nodes allocate gigabytes in one virtual second.
	gcCheckInterval = 50 * time.Millisecond
)

// A collector schedules garbage collections. It records the time of the last collection and the
// estimated total garbage at that time.
type collector struct {
	last  time.Time
	made  uint64
	exact bool // whether this is the exact build
}

// sleep waits for d. Meanwhile it collects garbage when due and calls Options.Watch.
func (c *collector) sleep(w *World, d time.Duration) {
	robots := uint64(len(w.allRobots()))
	enough := collectAfter + collectAfterEach*robots
	if c.exact { // the plain build allocates several times as much, because it does not reuse LZW tables
		enough += afterEachOfTheFirst * min(robots, firstRobots)
	}
	for i := range d / gcCheckInterval {
		if i*gcCheckInterval%watchEvery == 0 {
			w.notifyWatcher()
		}
		made := perEvent*w.net.Happened() + perGossipByte*w.net.Carried(7946) + perByte*(w.net.Carried(7947)+w.net.Carried(7948))
		if made-c.made >= enough || time.Since(c.last) >= collectEvery {
			c.last, c.made = time.Now(), made
			exact.Quiet()
		}
		w.observerSleep(gcCheckInterval)
	}
}
