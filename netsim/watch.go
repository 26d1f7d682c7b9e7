package netsim

import (
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// watchEvery is how often Options.Watch is called. It is a multiple of gcCheckInterval so that the
// calls can share that timer. A separate timer would change the order of events in a deterministic
// (exact) run.
const watchEvery = 10 * gcCheckInterval

// Watched is a snapshot of a machine for Options.Watch.
type Watched struct {
	Name string
	// Node is nil while the machine is off. Each start creates a new Node.
	Node  *node.Node
	Place scenario.Point
}

// notifyWatcher calls Options.Watch, if it is set.
func (w *World) notifyWatcher() {
	if w.watch == nil {
		return
	}
	exact.Aside(func() {
		var all []Watched
		for _, m := range w.machines() {
			x := Watched{Name: m.name, Place: scenario.Point(w.moves.place(m.name))}
			if l := m.running(); l != nil {
				x.Node = l.node
			}
			all = append(all, x)
		}
		w.watch(all)
	})
}
