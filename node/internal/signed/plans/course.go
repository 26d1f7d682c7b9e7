package plans

import (
	"github.com/starling-swarm/starling/artifacts/cause"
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
func StandingOf(v *verified.View, m *member.Member, component string, runs manifest.Ref, attempt assign.Attempt, leftByHand ...manifest.Digest) assign.Standing {
	st := assign.Standing{Name: component, Runs: runs, Attempt: attempt}
	if m != nil {
		st.Robot = m.Index
	}
	if p, ok := Pinned(v, m, component, runs.Digest, leftByHand...); ok {
		st.Pin = &p
	}
	return st
}

// AttemptOf describes the state of the update to a release.
func AttemptOf(phase member.Phase, result member.Result, code cause.Code, release manifest.Digest) (a assign.Attempt) {
	switch {
	case phase == member.Reverted && result == member.Failed:
		a.Reverted = release
	case phase == member.Fetching && code == cause.PiecesUnavailable:
		a.Underway, a.Unavailable = release, release
	case phase >= member.Fetching && phase <= member.Trial:
		a.Underway = release
	}
	return a
}

// ReportedAttempt is like AttemptOf, for a health report.
func ReportedAttempt(h *member.Health) assign.Attempt {
	return AttemptOf(h.Phase, h.Result, h.Cause().Code, h.Release)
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
