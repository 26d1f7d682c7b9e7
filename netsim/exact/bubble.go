package exact

import (
	"cmp"
	"context"
	"flag"
	"os"
	"runtime"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/artifacts/onlooker"
)

// Exit codes with which InBubble ends the program. The body should use other codes.
const (
	// ExitStalled means that virtual time stood still for longer than Bubble.Stall.
	ExitStalled = 86
	// ExitOverran means that virtual time passed Bubble.Limit.
	ExitOverran = 87
)

// Bubble configures InBubble. The zero value is usable.
type Bubble struct {
	// Seed seeds every source of randomness: math/rand, crypto/rand, map iteration, select, and the
	// order of simultaneous timers.
	Seed uint64

	// Stall is how much real time may pass without virtual time advancing. After that the program
	// dumps all goroutines and exits with ExitStalled. Computation takes no virtual time, so Stall
	// must exceed the longest computation at one instant. Time in which the process is suspended,
	// as by Ctrl-Z, or waits for a processor does not count. Zero means DefaultStall.
	Stall time.Duration

	// Start is the virtual time at which body begins. Zero means Epoch. Certificates and plans need
	// a date later than the software that handles them.
	Start time.Time

	// Limit is the virtual duration after which the program exits with ExitOverran. It catches a
	// body that waits forever. Zero means DefaultLimit.
	Limit time.Duration
}

const (
	// DefaultStall is far above the real time that one instant takes with a thousand nodes, even on
	// a busy host.
	DefaultStall = 2 * time.Minute
	// DefaultLimit covers the longest rehearsal. An idle bubble reaches it in a few real seconds.
	DefaultLimit = 30 * 24 * time.Hour
)

// InBubble runs body in a synctest bubble, where time is virtual, and exits the process with the
// code that body returns. Exiting avoids waiting for the remaining goroutines, and one run per
// process keeps runs reproducible. Call InBubble once, from the main goroutine. body must flush its
// own output.
//
// A bubble requires a test, which InBubble creates with testing.Main. It hides the command-line
// arguments from package testing and restores them for body.
func InBubble(b Bubble, body func(ctx context.Context) int) {
	b.Stall = cmp.Or(b.Stall, DefaultStall)
	b.Limit = cmp.Or(b.Limit, DefaultLimit)
	rtSeed, rtStall = mix(b.Seed), int64(b.Stall)
	args := os.Args
	if !flag.Parsed() {
		os.Args = args[:1:1]
	}
	all := func(string, string) (bool, error) { return true, nil }
	testing.Main(all, []testing.InternalTest{{Name: "bubble", F: func(t *testing.T) {
		os.Args = args
		if testing.Testing() {
			cryptotest.SetGlobalRandom(t, b.Seed)
		}
		// The garbage collector starts its workers and their threads in its first cycle.
		runtime.GC()
		var heart watchdog
		go heart.watch(b)
		runtime.Gosched() // let the watchdog start before the simulation
		synctest.Test(t, func(t *testing.T) {
			resetScheduler()
			time.Sleep(time.Until(b.Start))
			go heart.beat(b)
			os.Exit(body(t.Context()))
		})
	}}}, nil, nil)
}

// resetScheduler removes two effects of real time at startup: goroutines that are still in the run
// queues, and the count of scheduling rounds. Both decide the order when many goroutines wake at once.
func resetScheduler() {
	runtime.Gosched() // in every 61st round, this returns at once
	runtime.Gosched()
	if rtSettle != nil {
		rtSettle()
	}
}

// mix scrambles a seed with splitmix64, so that consecutive seeds give unrelated sequences.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Quiet waits until every other goroutine in the bubble is blocked, and then collects garbage.
// Automatic collection is disabled because it disturbs scheduling, so the simulation must call
// Quiet every few virtual seconds. Only one goroutine may call it at a time.
//
// Quiet returns after the finalizers and cleanups, which run outside the bubble, have finished.
func Quiet() {
	synctest.Wait()
	runtime.GC()
	if rtSettle != nil {
		rtSettle()
	}
}

// drawingPins is the bit mask, within rtPins, of the runtime patches that use the simulation's
// seeded random generator. These are the patches for math/rand and maps, for select, and for
// timers.
const drawingPins = 0x7

// Aside runs f without the synctest bubble's random generator, so that observing a run does not
// change the run. Random values in f, including map order, are nondeterministic. The simulation's
// random sequence continues unchanged afterwards. f must not block, start a goroutine or timer, or
// modify shared state.
//
// Allocations in f still shift the addresses of later objects, and thereby the order of large maps
// with pointer keys. The maps in package context are patched to prevent that effect, but a library
// may have other such maps.
func Aside(f func()) {
	was := rtPins
	if was == 0 { // a plain build is not deterministic, and other goroutines may run concurrently
		f()
		return
	}
	rtPins = was &^ drawingPins
	defer func() { rtPins = was }()
	onlooker.Look(f)
}
