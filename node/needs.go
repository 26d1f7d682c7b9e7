package node

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// needWaits begins the reason of a robot that waits for another of its components, and
	// needNever that of one that has no such component.
	needWaits, needNever = "waits for ", "has no "
	// needNext is what a person does about the former, unableNext about the latter.
	needNext   = "nothing if the swarm runs that already: the robot follows by itself; else roll it out: starling ship PATH --component NAME --version V"
	unableNext = "add the component to the robot's robot.yaml, or build the release with variants that leave such robots out"
)

// lacksNeed says which other components keep this robot from switching to a release, as they
// have been committed here; empty if none does. never says that it has no such component.
func (n *Node) lacksNeed(v *verified.View, rel *manifest.Release) (why string, never bool) {
	var waits []string
	for _, need := range rel.Needs {
		r := n.running(need.Component)
		if r == nil {
			return text.Clip(fmt.Sprintf("%s%s, and %s %s needs %s", needNever, need.Component, rel.Component, rel.Version, needed(v, need)), member.MaxReason), true
		}
		if has := r.Status().Committed; has.Counter < need.Counter {
			waits = append(waits, fmt.Sprintf("%s, runs %s", needed(v, need), nameRef(need.Component, has)))
		}
	}
	if len(waits) == 0 {
		return "", false
	}
	return text.Clip(needWaits+strings.Join(waits, "; "), member.MaxReason), false
}

// LacksNeed reports whether the robot does not switch for want of another component, or of a
// newer release of one.
func (r *ReportView) LacksNeed() bool {
	return r.Result == member.Deferred.String() && (strings.HasPrefix(r.Reason, needWaits) || strings.HasPrefix(r.Reason, needNever))
}

// running is a component of this machine, nil if it has none of that name.
func (n *Node) running(name string) *component.Runner {
	for _, r := range n.runners() {
		if r.Name() == name {
			return r
		}
	}
	return nil
}

// needed names what a release needs: "models 2.1", by the owner's list.
func needed(v *verified.View, need manifest.Need) string {
	if v.Trust != nil {
		for _, l := range v.Trust.Releases() {
			if l.Component == need.Component && l.Ref.Counter == need.Counter {
				return need.Component + " " + l.Ref.Version
			}
		}
	}
	return fmt.Sprintf("%s with counter %d", need.Component, need.Counter)
}

// deferUnable has a report say that its robot can never take the release that it should, for it
// lacks a component: else the batch would wait for it, and nobody would know afterwards.
func (n *Node) deferUnable(v *verified.View, h *member.Health) {
	if v.Order == nil || h.Result == member.Failed {
		return
	}
	t := rollout.TargetOf(v.Order, v.Self, h.Component, h.Running)
	if t.May != rollout.MayArm || t.Cause == rollout.GoingBack || h.Release == t.Release.Digest {
		return
	}
	rel := n.releases.Get(t.Release.Digest)
	if rel == nil {
		return
	}
	if why, never := n.lacksNeed(v, rel); never {
		h.Release, h.Phase, h.Result, h.Reason = t.Release.Digest, member.Idle, member.Deferred, why
	}
}
