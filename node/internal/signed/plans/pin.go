package plans

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Pinned returns the pin that keeps a member on its running release, and reports whether such a pin
// exists. An invalid or expired pin label is ignored.
func Pinned(v *verified.View, m *member.Member, component string, runs manifest.Digest) (member.Pin, bool) {
	if m == nil || v.Trust == nil || runs.IsZero() {
		return member.Pin{}, false
	}
	p, err := member.ParsePin(m.Labels[member.PinLabel(component)])
	if err != nil || (!p.Until.IsZero() && v.Now().After(p.Until)) {
		return member.Pin{}, false
	}
	l, ok := v.Trust.Release(component, p.Version)
	return p, ok && l.Ref.Digest == runs
}
