package netsim

import (
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// watchEvery is how often Options.Watch is called. The collector is awake then anyway: a timer
// of its own would move the run.
const watchEvery = 10 * gcCheckInterval

// Watched is a machine at one moment.
type Watched struct {
	Name string
	// Node is nil while the machine is off, and another one after each start.
	Node  *node.Node
	Place scenario.Point
}

// notifyWatcher hands all machines to whoever watches.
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
