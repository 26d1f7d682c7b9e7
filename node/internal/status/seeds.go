package status

import (
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// Seeds returns the images of listed releases that this node serves.
func (sn *Snapshot) Seeds(v *verified.View) []model.Seed {
	out := []model.Seed{}
	if v.Trust == nil {
		return out
	}
	for _, l := range v.Trust.Releases() {
		rel := sn.Release(l.Ref.Digest)
		if rel == nil {
			continue
		}
		elsewhere := sn.runElsewhere(v, rel)
		for _, variant := range rel.Variants {
			s, held := sn.Served(variant.Manifest)
			if !held {
				continue
			}
			whole, runs := elsewhere[variant.Name]
			seed := model.Seed{
				Release: *model.ReleaseByRef(l.Component, l.Ref), Variant: variant.Name, Image: variant.Manifest, Bytes: s.Bytes,
				SentBytes: s.SentBytes, Takers: s.Takers, SafeToLeave: whole || s.Safe && !runs, Since: sn.Started.UTC().Truncate(time.Second),
			}
			if s.Bytes > 0 {
				seed.SentRatio = float64(s.SentBytes) / float64(s.Bytes)
			}
			out = append(out, seed)
		}
	}
	return out
}

// runElsewhere returns the variants of rel that other reachable robots run, keyed by variant name.
// The value is true if at least one of those robots has an unmodified image. Such a robot can serve
// every piece of the image, so the variant is available even if this node has uploaded little since
// it started.
func (sn *Snapshot) runElsewhere(v *verified.View, rel *manifest.Release) map[string]bool {
	out := map[string]bool{}
	digest := rel.Digest()
	for _, r := range sn.Health.All() {
		g, heard := sn.Members[r.Robot]
		m := v.Roster.At(r.Robot)
		if r.Running != digest || r.Robot == v.Self || !heard || g.State > gossip.Suspect || m == nil || m.Revoked {
			continue
		}
		if variant := rel.For(m.Labels); variant != nil {
			out[variant.Name] = out[variant.Name] || !strings.HasPrefix(r.Reason, component.ModifiedPrefix)
		}
	}
	return out
}
