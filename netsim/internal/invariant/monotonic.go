package invariant

import (
	"fmt"

	"github.com/starling-swarm/starling/consensus/order"
)

// A highWatermark holds the counters that must never decrease on a machine, even across restarts.
type highWatermark struct {
	pointer             order.Pointer
	roster, halt        uint64
	root, targets       uint64
	snapshot, timestamp uint64
}

// regressions compares the current counters, given as now, with the earlier counters in h. It
// describes each counter that has decreased.
func (h highWatermark) regressions(now highWatermark) []string {
	var list []string
	fell := func(what string, from, to uint64) {
		if to < from {
			list = append(list, fmt.Sprintf("%s decreased from %d to %d", what, from, to))
		}
	}
	if now.pointer.Before(h.pointer) {
		list = append(list, fmt.Sprintf("the swarm state regressed from %s to %s", h.pointer, now.pointer))
	}
	fell("member list version", h.roster, now.roster)
	fell("freeze counter", h.halt, now.halt)
	fell("root", h.root, now.root)
	fell("targets", h.targets, now.targets)
	fell("snapshot", h.snapshot, now.snapshot)
	fell("timestamp", h.timestamp, now.timestamp)
	return list
}
