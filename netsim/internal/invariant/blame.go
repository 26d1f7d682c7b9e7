package invariant

import (
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// OnHarm records that a fault has hit a robot, and that the robot's node cannot distinguish this
// fault from a bad release. Such a robot is allowed to report a good release as failed.
func (c *Checker) OnHarm(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.harmed[name] = true
}

// checkBlame checks that a robot reports a release as failed only if the release or a fault caused it.
func (c *Checker) checkBlame(m *Machine, e node.Event) []finding {
	if e.Kind != "phase" || e.Result != member.Failed.String() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.built() {
		if r.Component == e.Component && r.Version == e.Release && r.spec.At(m.Model).Kind == scenario.OK && !c.harmed[m.Name] {
			return []finding{newFinding("blamed-for-its-own", "%s is a good release, but %s reports it as failed: %s", r.spec.Ref(), m.Name, e.Text)}
		}
	}
	return nil
}
