package netsim

import (
	"slices"
	"sync"

	"github.com/starling-swarm/starling/node"
)

// reached collects Report.Reached. It is safe for concurrent use.
type reached struct {
	mu    sync.Mutex
	names map[string][]string // guarded by mu: sorted, by kind
}

func (r *reached) add(kind, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.names == nil {
		r.names = map[string][]string{}
	}
	if i, found := slices.BinarySearch(r.names[kind], name); !found {
		r.names[kind] = slices.Insert(r.names[kind], i, name)
	}
}

// guardEvents lists the kinds of events with which a node rejects data or a peer.
var guardEvents = []string{"chunk-rejected", "peer-stalled", "record-damaged", "revoked", "signed-twice"}

// addEvent records the guard that a node's event shows, if any.
func (r *reached) addEvent(e node.Event) {
	if slices.Contains(guardEvents, e.Kind) {
		r.add("guard", e.Kind)
	}
	if e.Cause != nil {
		r.add("guard", string(e.Cause.Code))
	}
}

func (r *reached) sorted() map[string][]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[string][]string{}
	for kind, names := range r.names {
		out[kind] = slices.Clone(names)
	}
	return out
}
