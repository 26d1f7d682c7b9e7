// Package onlooker lets the simulator ask a node without leaving a trace. A node that is asked
// for its status keeps what it has decoded, sends for what it lacks, and brings its pace
// up to date; a run that is recorded must be the same as one that is not, so all this asks Looks first.
package onlooker

import "sync/atomic"

var looks atomic.Bool

// Looks reports whether the caller runs within Look. It never does on a real machine.
func Looks() bool { return looks.Load() }

// Look runs f as an onlooker. No other goroutine may run meanwhile, which only the simulator's runtime can promise.
func Look(f func()) {
	defer looks.Store(looks.Swap(true))
	f()
}
