package exact

import "github.com/starling-swarm/starling/artifacts/onlooker"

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
