package plans

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// SwarmOf returns the facts of a view that decide what robots run.
func SwarmOf(v *verified.View, selections rollout.Selections) assign.Swarm {
	return assign.Swarm{Order: v.Order, Selections: selections, Catalog: catalog{v}, Halted: v.Halted, HaltReason: v.HaltReason, Alarm: v.Alarm}
}

// StandingOf describes a component of the member m, which may be nil. See assign.Standing. leftByHand lists the
// releases that the robot has left in manual rollbacks, which do not end a pin.
func StandingOf(v *verified.View, m *member.Member, component string, runs manifest.Ref, reverted manifest.Digest, leftByHand ...manifest.Digest) assign.Standing {
	st := assign.Standing{Name: component, Runs: runs, Reverted: reverted}
	if m != nil {
		st.Robot = m.Index
	}
	if p, ok := Pinned(v, m, component, runs.Digest, leftByHand...); ok {
		st.Pin = &p
	}
	return st
}

// Reverted returns assign.Standing.Reverted for the state of an update.
func Reverted(phase member.Phase, result member.Result, release manifest.Digest) manifest.Digest {
	if phase != member.Reverted || result != member.Failed {
		return manifest.Digest{}
	}
	return release
}

// catalog implements assign.Catalog.
type catalog struct{ *verified.View }

func (c catalog) ByVersion(component, version string) (manifest.Ref, bool) {
	if c.Trust == nil {
		return manifest.Ref{}, false
	}
	l, ok := c.Trust.Release(component, version)
	return l.Ref, ok
}

func (c catalog) ByCounter(component string, counter uint64) (manifest.Ref, bool) {
	if c.Trust != nil {
		for _, l := range c.Trust.Releases() {
			if l.Component == component && l.Ref.Counter == counter {
				return l.Ref, true
			}
		}
	}
	return manifest.Ref{}, false
}
