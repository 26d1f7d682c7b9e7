package exact

import (
	"errors"
	"time"
	_ "unsafe" // for go:linkname
)

// These variables are defined by the patched runtime, like those in pinned.go.
var (
	//go:linkname rtClocksOn runtime.exactClocksOn
	rtClocksOn uint32
	//go:linkname rtTag runtime.exactTag
	rtTag func(machine uint32) (was uint32)
	//go:linkname rtSetClock runtime.exactSetClock
	rtSetClock func(machine uint32, jump, ppm int64)
)

// A Machine identifies a simulated computer. Code run by As belongs to that machine and reads its
// clock, as do the goroutines and timers that the code starts. Machine 0 is the simulator itself,
// whose clock is always correct.
type Machine uint32

// MaxMachines is one more than the highest Machine.
const MaxMachines = 4096

// ErrPlain is returned by functions that need a program built with the patches.
var ErrPlain = errors.New("exact: the program was built without the runtime patches")

// HasClocks reports whether this program supports per-machine clocks.
func HasClocks() bool { return rtTag != nil }

// UseClocks enables per-machine clocks until the program ends. Call it at the start of a bubble,
// because times read earlier have no monotonic reading.
//
// Afterwards time.Now includes a monotonic reading, as on a real computer. SetClock changes only
// the wall clock, so time.Since, deadlines and timers are unaffected. A worker goroutine that
// several machines share reads the clock of the machine that started it.
func UseClocks() error {
	if !HasClocks() {
		return ErrPlain
	}
	rtClocksOn = 1
	return nil
}

// SetClock steps a machine's clock by jump and sets its drift to ppm parts per million, which may
// be negative. Timers are unaffected. It must be called in a bubble, after UseClocks.
func SetClock(m Machine, jump time.Duration, ppm int) {
	if m == 0 || m >= MaxMachines {
		panic("exact: no such machine")
	}
	rtSetClock(uint32(m), int64(jump), int64(ppm))
}

// As runs f as machine m.
func As(m Machine, f func()) {
	if rtTag == nil {
		f()
		return
	}
	was := rtTag(uint32(m))
	defer rtTag(was)
	f()
}

// Now returns the correct time, regardless of the calling machine's clock.
func Now() (t time.Time) {
	As(0, func() { t = time.Now() })
	return t
}
