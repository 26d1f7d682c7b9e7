package exact

import "github.com/starling-swarm/starling/artifacts/onlooker"

// drawingPins are the pins that hand out the bubble's chance: math/rand and maps, select, timers.
const drawingPins = 0x7

// Aside runs f without the bubble's generator: what f draws, for a map as for math/rand, is left to
// chance, and the simulation draws afterwards what it would have drawn without f. It is for
// looking at a run, as an onlooker. f must not block, start a goroutine or a timer, or change what
// others read.
//
// What f allocates still moves later objects, and with them the order of large maps whose keys are
// pointers. Those of package context are pinned; a library may have others.
func Aside(f func()) {
	was := rtPins
	if was == 0 { // other goroutines may run meanwhile, and nothing replays
		f()
		return
	}
	rtPins = was &^ drawingPins
	defer func() { rtPins = was }()
	onlooker.Look(f)
}
