package exact

import (
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

// heartbeat is the interval, in virtual time, at which the bubble signals the watchdog.
const heartbeat = time.Second

// A watchdog ends the program if virtual time stalls or passes the limit.
type watchdog struct{ now atomic.Int64 } // virtual nanoseconds since 1970

// beat runs inside the synctest bubble and publishes the virtual time for the watchdog. Because its
// timer is always pending, synctest never detects a deadlock. A run in which all other goroutines
// are blocked ends at Bubble.Limit instead.
func (h *watchdog) beat(b Bubble) {
	start := time.Now()
	for {
		now := time.Now()
		h.now.Store(now.UnixNano())
		if now.Sub(start) > b.Limit {
			dump(fmt.Sprintf("virtual time passed the limit of %v", b.Limit))
			os.Exit(ExitOverran)
		}
		time.Sleep(heartbeat)
	}
}

// watch runs outside the bubble, in real time. It must not allocate in normal operation, because
// that would shift the addresses of the simulation's objects.
func (h *watchdog) watch(b Bubble) {
	growStack() // before the simulation starts to allocate
	last, stood, every := h.now.Load(), time.Duration(0), max(b.Stall/8, time.Millisecond)
	tick := time.NewTicker(every)
	for range tick.C {
		if now := h.now.Load(); now != last {
			last, stood = now, 0
			continue
		}
		// Count ticks instead of reading the clock, because ticks are dropped while the process is
		// suspended.
		if stood += every; stood > b.Stall {
			dump(fmt.Sprintf("virtual time has stood at %s for %v of real time: a goroutine spins, "+
				"waits for a mutex, or for something outside the bubble",
				time.Unix(0, last).UTC().Format(time.RFC3339Nano), stood.Round(time.Millisecond)))
			os.Exit(ExitStalled)
		}
	}
}

// growStack grows the caller's stack in advance. If the stack grew later, at a moment that depends
// on real time, it would shift the addresses of the simulation's memory pages.
//
//go:noinline
func growStack() byte {
	var frame [8 << 10]byte
	return frame[len(os.Args)]
}

// dump writes the message why and the stacks of all goroutines to standard error.
func dump(why string) {
	buf := make([]byte, 64<<20) // 300 nodes have about 20,000 goroutines of 1-2 KiB each
	fmt.Fprintf(os.Stderr, "exact: %s\n\n%s\n", why, buf[:runtime.Stack(buf, true)])
}
