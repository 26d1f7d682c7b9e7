package netsim

import (
	"time"

	"github.com/starling-swarm/starling/netsim/exact"
)

// Garbage is estimated from what the network has carried. What the runtime knows of its heap would be a better
// measure, but it differs a little from run to run, and when a collection happens must not.
const (
	// Bytes of garbage for an event, for a byte of gossip, which is packed and tells of many members, and for any other.
	perEvent, perGossipByte, perByte = 2 << 10, 100, 6
	// A collection looks at all that is alive, so a large swarm waits for more: much more for each of
	// its first robots, little for those of a swarm that fills the machine.
	collectAfter, collectAfterEach   = 100 << 20, 3 << 18
	firstRobots, afterEachOfTheFirst = 100, 10 << 20
	collectEvery                     = 10 * time.Minute
	// gcCheckInterval is short, for a crowd that joins makes gigabytes in a second.
	gcCheckInterval = 50 * time.Millisecond
)

// A collector knows when garbage was collected last, and how much had been made by then.
type collector struct {
	last  time.Time
	made  uint64
	exact bool // the build
}

// sleep collects garbage meanwhile, and lets the machines be watched.
func (c *collector) sleep(w *World, d time.Duration) {
	robots := uint64(len(w.allRobots()))
	enough := collectAfter + collectAfterEach*robots
	if c.exact { // without its shortcuts there is several times as much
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
