package inventory

import (
	"cmp"
	"fmt"
	"iter"
	"maps"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A Need is the reason for keeping an image. The zero value means that the image is not needed.
type Need struct {
	Reason string
	// Required is set for the swarm's active release, rollout target and rollback target. Other images
	// may be removed manually.
	Required bool
}

// Needs holds the reasons for keeping releases, as of one view.
type Needs struct {
	order *order.Order
	inUse map[manifest.Digest]Need
	// undecided has the reason for each component whose fallbacks are unknown, because a release
	// document is missing. Any release of the component may then be a fallback.
	undecided map[string]string
}

// Needs determines the releases that robots may need. The parameter concurrent lists the open
// rollouts that the order does not name.
func (s *Cache) Needs(v *verified.View, known *verified.Releases, concurrent []*order.Rollout) *Needs {
	n := &Needs{order: v.Order, inUse: map[manifest.Digest]Need{}, undecided: map[string]string{}}
	if v.Order == nil {
		return n
	}
	open := concurrent
	if r := v.Order.Rollout; r != nil && !r.Status.Final() {
		open = append([]*order.Rollout{r}, concurrent...)
	}
	for _, r := range open {
		n.require(r.Release.Digest, fmt.Sprintf("rollout %d", r.ID))
		n.require(r.From.Digest, fmt.Sprintf("rollout %d", r.ID))
	}
	for _, c := range v.Order.Components {
		n.require(c.Active.Digest, "active")
		n.require(c.Previous.Digest, "rollback target")
		n.keepFallbacks(c.Name, known.Get(c.Active.Digest), "fallback of the active release")
	}
	for _, r := range open {
		n.keepFallbacks(r.Component, known.Get(r.Release.Digest), "fallback of the release being rolled out")
	}
	for _, c := range v.Order.Components {
		for d := range known.Intermediates(v, c.Active, s.want) {
			n.keep(d, "intermediate step to the active release")
		}
		n.keepPinned(v, c.Name)
	}
	for _, r := range open {
		for d := range known.Intermediates(v, r.Release, s.want) {
			n.keep(d, "intermediate step to the release being rolled out")
		}
	}
	return n
}

func (n *Needs) require(d manifest.Digest, reason string) {
	if !d.IsZero() && !n.inUse[d].Required {
		n.inUse[d] = Need{reason, true}
	}
}

func (n *Needs) keep(d manifest.Digest, reason string) {
	if n.inUse[d].Reason == "" && !n.order.Quarantined(d) {
		n.inUse[d] = Need{Reason: reason}
	}
}

// keepFallbacks keeps the releases that robots may roll back to from rel, which is nil if its
// document is missing.
func (n *Needs) keepFallbacks(component string, rel *manifest.Release, reason string) {
	if rel == nil {
		n.undecided[component] = cmp.Or(n.undecided[component], reason)
		return
	}
	for _, f := range rel.Fallbacks {
		n.keep(f.Digest, reason)
	}
}

// keepPinned keeps the releases of a component that robots are pinned to.
func (n *Needs) keepPinned(v *verified.View, component string) {
	if v.Roster == nil || v.Trust == nil {
		return
	}
	for _, m := range v.Roster.Members {
		label := m.Labels[member.PinLabel(component)]
		if label == "" || m.Revoked {
			continue
		}
		p, err := member.ParsePin(label)
		if err != nil || !p.Until.IsZero() && v.Now().After(p.Until) {
			continue
		}
		if l, ok := v.Trust.Release(component, p.Version); ok {
			n.keep(l.Ref.Digest, "pinned on "+string(m.ID))
		}
	}
}

// InUse returns why robots may need a release now, or "" if they do not.
func (n *Needs) InUse(component string, release manifest.Digest) string {
	if reason := n.inUse[release].Reason; reason != "" || n.order == nil || n.order.Quarantined(release) {
		return reason
	}
	return n.undecided[component]
}

// Requires reports whether a release is known to be in use.
func (n *Needs) Requires(release manifest.Digest) bool { return n.inUse[release].Reason != "" }

// Releases yields the releases that are known to be in use.
func (n *Needs) Releases() iter.Seq[manifest.Digest] { return maps.Keys(n.inUse) }

// Of returns why the images of a release are kept: it is in use, or it may yet be rolled out.
func (n *Needs) Of(component string, release manifest.Ref) Need {
	if n.order == nil {
		return Need{Reason: "the swarm is not bootstrapped yet"}
	}
	switch c := n.order.Component(component); {
	case n.inUse[release.Digest].Required:
		return n.inUse[release.Digest]
	case c == nil:
		return Need{Reason: "may be rolled out (the component has no active release yet)"}
	case release.Counter > c.Active.Counter && !n.order.Quarantined(release.Digest):
		return Need{Reason: "newer than the active release"}
	case release.Counter > c.Active.Counter && component == fleetconfig.Component:
		// The next version must record which robots have received secrets from this one.
		return Need{Reason: "needed for the next version of the settings"}
	}
	return Need{Reason: n.InUse(component, release.Digest)}
}
