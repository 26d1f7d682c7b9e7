package netsim

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install/installtest"
)

// harmful are the faults that a release may be blamed for: it could have caused them, or is spoilt by them.
var harmful = []string{"behave", "out_of_memory", "crash", "power_cut", "bad_write", "lie"}

// noteHarm remembers the robots that such a fault hits.
func (w *World) noteHarm(f *scenario.Fault, names []string) {
	if key, _ := f.Action(); !slices.Contains(harmful, key) && (f.SwitchOff == nil || !f.SwitchOff.Silent) {
		return
	}
	for _, name := range names {
		if r := w.robotNamed(name); r != nil {
			r.mu.Lock()
			r.harmed = true
			r.mu.Unlock()
		}
	}
}

func misbehaves(b installtest.Behaviour) bool {
	return b.FailStart != "" || b.ExitAfter > 0 || b.UnwellAfter > 0
}

// blamed judges a robot that says that a release has failed on it.
func (c *checks) blamed(m *machine, e node.Event) []finding {
	if e.Kind != "phase" || !strings.Contains(e.Text, "result="+member.Failed.String()) {
		return nil
	}
	r := c.w.robotNamed(m.name)
	rel, err := c.w.named(c.w.refOf(e.Component, e.Release))
	if r == nil || err != nil || rel.spec.At(r.model).Kind != scenario.OK {
		return nil
	}
	r.mu.Lock()
	harmed := r.harmed
	r.mu.Unlock()
	if harmed {
		return nil
	}
	return []finding{newFinding("blamed-for-its-own", "%s does nothing wrong on %s, which says: %s", rel.spec.Ref(), m.name, e.Text)}
}
