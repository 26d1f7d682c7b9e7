package status

import (
	"github.com/starling-swarm/starling/node/internal/model"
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
	for _, l := range v.Trust.Releases() {
		w := model.ReleaseView{ReleaseName: *model.ReleaseByRef(l.Component, l.Ref), Variants: []string{}, Held: []string{}}
		if o := v.Order; o != nil {
			w.Quarantined = o.Quarantined(l.Ref.Digest)
			if c := o.Component(l.Component); c != nil {
				w.Active, w.Previous = c.Active.Digest == l.Ref.Digest, c.Previous.Digest == l.Ref.Digest
			}
			w.Rolling = o.Rollout != nil && !o.Rollout.Status.Final() && o.Rollout.Release.Digest == l.Ref.Digest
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
