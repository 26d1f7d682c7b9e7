package exact

import (
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// heartbeat is the interval, in virtual time, at which the bubble signals the watchdog.
const heartbeat = time.Second

// idleCPU is the most CPU time that a blocked process uses between two checks of the watchdog. It
// is less than one time slice of the operating system's scheduler.
const idleCPU = 500 * time.Microsecond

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
	tick, cpu := time.NewTicker(every), cpuTime()
	for range tick.C {
		used := cpuTime() - cpu
		cpu += used
		if now := h.now.Load(); now != last {
			last, stood, rtStall = now, 0, int64(b.Stall)
			continue
		}
		// Count ticks instead of reading the clock, because ticks are dropped while the process is
		// suspended. A process that computes is charged only its CPU time, because at low priority
		// on a busy host it may get a thousandth of a core.
		charged := every
		if used > idleCPU {
			charged = min(used, every)
		}
		rtStall += int64(every - charged) // the runtime counts real time
		if stood += charged; stood > b.Stall {
			dump(fmt.Sprintf("virtual time has been stuck at %s for %v of real time: a goroutine is spinning, or is waiting for a mutex or for something outside the synctest bubble",
				time.Unix(0, last).UTC().Format(time.RFC3339Nano), stood.Round(time.Millisecond)))
			os.Exit(ExitStalled)
		}
	}
}

// cpuTime returns the CPU time that the process has used, or zero if it is unknown.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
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
