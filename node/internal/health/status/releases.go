package status

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// Releases lists the releases in the trust metadata.
func (sn *Snapshot) Releases() *model.Releases {
	out := &model.Releases{Schema: model.ReleasesSchema, Time: sn.Now.UTC(), Releases: []model.ReleaseView{}}
	v := sn.View
	if v == nil || v.Trust == nil {
		return out
	}
	ref := v.Trust.Ref()
	out.Trust = model.TrustView{
		Root: ref.Root, Targets: ref.Targets, Digest: ref.Digest.String(), Expires: v.Trust.Expires(),
		Expired: v.Trust.Expired(v.Now()), Published: v.Order != nil && v.Order.Trust == ref,
	}
	if v.Roster != nil {
		out.Signing = sn.signing(v)
	}
	for _, l := range v.Trust.WithdrawnReleases() {
		out.Withdrawn = append(out.Withdrawn, *model.ReleaseByRef(l.Component, l.Ref))
	}
	for _, l := range v.Trust.Releases() {
		w := model.ReleaseView{ReleaseName: *model.ReleaseByRef(l.Component, l.Ref), Variants: []string{}, Held: []string{}}
		if o := v.Order; o != nil {
			w.Quarantined = o.Quarantined(l.Ref.Digest)
			if c := o.Component(l.Component); c != nil {
				w.Active, w.Previous = c.Active.Digest == l.Ref.Digest, c.Previous.Digest == l.Ref.Digest
			}
			if r := o.Rollout; r != nil && !r.Status.Final() {
				p := sn.Plans[r.Plan]
				w.Rolling = r.Release.Digest == l.Ref.Digest || p != nil && p.Settings == l.Ref
			}
		}
		if rel := sn.Release(l.Ref.Digest); rel != nil {
			w.Notes = rel.Notes
			for _, variant := range rel.Variants {
				w.Variants = append(w.Variants, variant.Name)
				if _, held := sn.Served(variant.Manifest); held {
					w.Held = append(w.Held, variant.Name)
				}
			}
		}
		out.Releases = append(out.Releases, w)
	}
	return out
}

// Seeds returns the images of listed releases that this node serves. An image that many releases
// share appears under the newest of them, and under those that the order names.
func (sn *Snapshot) Seeds(v *verified.View) []model.Seed {
	if v.Trust == nil || sn.Seeded == nil {
		return []model.Seed{}
	}
	seeded, elsewhere := sn.Seeded(v), sn.runElsewhere(v)
	out := make([]model.Seed, 0, len(seeded))
	for _, l := range seeded {
		rel := sn.Release(l.Ref.Digest)
		if rel == nil {
			continue
		}
		for _, variant := range rel.Variants {
			s, held := sn.Served(variant.Manifest)
			if !held {
				continue
			}
			whole, runs := elsewhere[releaseVariant{l.Ref.Digest, variant.Name}]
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

// A releaseVariant identifies one variant of a release.
type releaseVariant struct {
	release manifest.Digest
	variant string
}

// runElsewhere returns the variants that other reachable robots run. The value is true if at least
// one of those robots has an unmodified image. Such a robot can serve every piece of the image, so
// the variant is available even if this node has uploaded little since it started.
func (sn *Snapshot) runElsewhere(v *verified.View) map[releaseVariant]bool {
	out, releases := map[releaseVariant]bool{}, map[manifest.Digest]*manifest.Release{}
	for _, r := range sn.Health.All() {
		g, heard := sn.Members[r.Robot]
		m := v.Roster.At(r.Robot)
		if r.Robot == v.Self || !heard || g.State > gossip.Suspect || m == nil || m.Revoked {
			continue
		}
		rel, known := releases[r.Running]
		if !known {
			rel = sn.Release(r.Running)
			releases[r.Running] = rel
		}
		if rel == nil {
			continue
		}
		if variant := rel.For(m.Labels); variant != nil {
			key := releaseVariant{r.Running, variant.Name}
			out[key] = out[key] || !r.Modified()
		}
	}
	return out
}
