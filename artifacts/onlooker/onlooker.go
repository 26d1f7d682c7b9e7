// Package onlooker lets the simulator inspect a node without side effects. A status query normally
// makes a node cache decoded data, request missing data and update its rate limits. A recorded
// simulation must behave exactly like an unrecorded one, so that code is skipped while Looks
// returns true.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package onlooker

import "sync/atomic"

var looks atomic.Bool

// Looks reports whether the caller is running inside Look, which the simulator uses to inspect a
// node. Code with side effects, such as filling a cache, is skipped while Looks returns true. It
// always returns false outside the simulator.
func Looks() bool { return looks.Load() }

// Look runs f, which inspects a simulated node, and makes Looks return true until f returns. No
// other goroutine may run in the meantime, which only the simulator's runtime can guarantee.
func Look(f func()) {
	defer looks.Store(looks.Swap(true))
	f()
}
