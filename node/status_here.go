package node

import (
	"cmp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// here is how this robot's components stand.
func (n *Node) here() []ComponentView {
	out := []ComponentView{}
	for _, r := range n.shown() {
		s := r.Status()
		exit := r.LastExit()
		if w := r.Waiting(); w != "" {
			s.Reason = w
		} else if m := r.Marred(); s.Reason == "" {
			s.Reason = m
		}
		out = append(out, ComponentView{
			Name: r.Name(), Phase: s.Phase.String(), Release: nameRef(r.Name(), s.Release), Running: nameRef(r.Name(), s.Running),
			Committed: nameRef(r.Name(), s.Committed), Slot: s.Slot.String(), Progress: s.Progress, Result: s.Result.String(), Reason: s.Reason,
			Stopped: s.Stopped, HealthySeconds: s.Healthy, Crashes: s.Crashes, Failures: s.Failures, Attempts: s.Attempts, Rollout: s.Rollout,
			LastExit: exit.Words(), Log: cmp.Or(exit.Log, r.Output()), Gate: viewGate(r.Gate().State()),
		})
	}
	return out
}

func viewGate(g install.GateState) GateView {
	out := GateView{Mode: string(g.Mode), Open: g.Open, Reason: g.Reason, Leases: []LeaseView{}}
	for _, l := range g.Leases {
		out.Leases = append(out.Leases, LeaseView{l.Owner, l.Reason, l.Left.Seconds()})
	}
	return out
}

// seeds are the images of listed releases that are served from here.
func (n *Node) seeds(v *verified.View) []Seed {
	out := []Seed{}
	if v.Trust == nil {
		return out
	}
	for _, l := range v.Trust.Releases() {
		rel := n.releases.Get(l.Ref.Digest)
		if rel == nil {
			continue
		}
		elsewhere := n.runElsewhere(v, rel)
		for _, variant := range rel.Variants {
			s, held := n.exchange.Stats(variant.Manifest)
			if !held {
				continue
			}
			whole, runs := elsewhere[variant.Name]
			seed := Seed{
				Release: *nameRef(l.Component, l.Ref), Variant: variant.Name, Image: variant.Manifest, Bytes: s.Bytes,
				SentBytes: s.SentBytes, Takers: s.Takers, SafeToLeave: whole || s.Safe && !runs, Since: n.began.UTC().Truncate(time.Second),
			}
			if s.Bytes > 0 {
				seed.SentRatio = float64(s.SentBytes) / float64(s.Bytes)
			}
			out = append(out, seed)
		}
	}
	return out
}

// runElsewhere are the variants of a release that another robot within reach says it
// runs: it holds every piece, whatever this node has sent since it was started. False are those of
// which all that run it have changed the image.
func (n *Node) runElsewhere(v *verified.View, rel *manifest.Release) map[string]bool {
	out := map[string]bool{}
	digest := rel.Digest()
	for _, r := range n.health.All() {
		g, heard := n.gossip.Lookup(r.Robot)
		m := v.Roster.At(r.Robot)
		if r.Running != digest || r.Robot == v.Self || !heard || g.State > gossip.Suspect || m == nil || m.Revoked {
			continue
		}
		if variant := rel.For(m.Labels); variant != nil {
			out[variant.Name] = out[variant.Name] || !strings.HasPrefix(r.Reason, component.HasChanged)
		}
	}
	return out
}
