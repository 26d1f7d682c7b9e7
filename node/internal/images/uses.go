package images

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Use describes a cached image and why it is kept.
type Use struct {
	Names []string // "app 1.2 mk1" for each variant that uses the image, or "pack …"
	Pack  bool
	Need
}

// A Need is the reason for keeping an image. The zero value means that the image is not needed.
type Need struct {
	Reason string
	// Required is set for the swarm's active release, rollout target and rollback target. Other images
	// may be removed manually.
	Required bool
}

// Uses maps image digests to their uses.
type Uses map[manifest.Digest]*Use

// Names returns the display names of an image. The list is empty if no known release uses it.
func (u Uses) Names(d manifest.Digest) []string {
	if u[d] == nil {
		return []string{}
	}
	return u[d].Names
}

// Uses returns the names of each image and whether it is needed, based on the locally known
// releases.
func (s *Cache) Uses(v *verified.View, known *verified.Releases) Uses {
	uses := Uses{}
	use := func(d manifest.Digest) *Use {
		if uses[d] == nil {
			uses[d] = &Use{}
		}
		return uses[d]
	}
	all := known.All()
	for _, rel := range all {
		need := s.NeedOf(v, known, rel)
		for _, variant := range rel.Variants {
			u := use(variant.Manifest)
			u.Names = append(u.Names, displayName(rel)+" "+variant.Name)
			if need.Reason != "" && !s.InSlot(variant.Manifest) && (u.Reason == "" || need.Required && !u.Required) {
				u.Need = need
			}
		}
	}
	for _, to := range all {
		for _, from := range all {
			s.packUses(v, known, from, to, use)
		}
	}
	return uses
}

// packUses records the name of each delta pack between two releases, and why the pack is needed.
// The function use returns the entry to fill in for a pack. A pack is needed for the same reason as
// the release that it produces. A pack is never marked as required, because it can be rebuilt.
func (s *Cache) packUses(v *verified.View, known *verified.Releases, from, to *manifest.Release, use func(manifest.Digest) *Use) {
	if from.Component != to.Component || from.Counter == to.Counter {
		return
	}
	for i := range to.Variants {
		w := variantBefore(from, &to.Variants[i])
		if w == nil || w.Manifest == to.Variants[i].Manifest {
			continue
		}
		x, err := s.Notice(v, w.Manifest, to.Variants[i].Manifest)
		if err != nil {
			continue
		}
		u := use(x.Pack)
		u.Pack = true
		u.Names = append(u.Names, "pack "+to.Component+" "+from.Version+" → "+to.Version+" "+to.Variants[i].Name)
		if why := s.NeedOf(v, known, to).Reason; why != "" {
			u.Need = Need{Reason: why}
		}
	}
}

// NeedOf returns why the current order needs a release.
func (s *Cache) NeedOf(v *verified.View, known *verified.Releases, rel *manifest.Release) Need {
	o, d := v.Order, rel.Digest()
	if o == nil {
		return Need{Reason: "the swarm has not started"}
	}
	if r := o.Rollout; r != nil && !r.Status.Final() && (r.Release.Digest == d || r.From.Digest == d) {
		return Need{fmt.Sprintf("rollout %d", r.ID), true}
	}
	c := o.Component(rel.Component)
	switch {
	case c == nil:
		return Need{Reason: "nothing of this component runs yet"}
	case c.Active.Digest == d:
		return Need{"active", true}
	case c.Previous.Digest == d:
		return Need{"the way back from what is active", true}
	case o.Quarantined(d):
		return Need{}
	case rel.Counter > c.Active.Counter:
		return Need{Reason: "newer than what is active"}
	case isFallback(known, c.Active, d):
		return Need{Reason: "a fallback of what is active"}
	case o.Rollout != nil && !o.Rollout.Status.Final() && o.Rollout.Component == rel.Component && isFallback(known, o.Rollout.Release, d):
		return Need{Reason: "a fallback of what the swarm goes to"}
	}
	if known.Intermediate(v, c.Active, d, s.want) {
		return Need{Reason: "an intermediate release on the way to the active one"}
	}
	return Need{}
}

// isFallback reports whether the given release lists d as a fallback, that is, as a release that
// robots may roll back to. If the given release's document is not stored locally, isFallback
// returns true.
func isFallback(known *verified.Releases, from manifest.Ref, d manifest.Digest) bool {
	rel := known.Get(from.Digest)
	return rel == nil || slices.ContainsFunc(rel.Fallbacks, func(f manifest.Ref) bool { return f.Digest == d })
}

// MissingRelease checks that this node has the document of every release that the order o names. If
// a document is missing, MissingRelease requests it and returns a description of the release.
// Otherwise it returns "". While a release's document is missing, any image might belong to that
// release.
func (s *Cache) MissingRelease(o *order.Order) (why string) {
	if o == nil {
		return ""
	}
	var refs []manifest.Ref
	for _, c := range o.Components {
		refs = append(refs, c.Active, c.Previous)
	}
	if r := o.Rollout; r != nil && !r.Status.Final() {
		refs = append(refs, r.Release, r.From)
	}
	for _, r := range refs {
		if _, err := s.docs.Get(join.ReleaseDocument, r.Digest); !r.Digest.IsZero() && err != nil {
			s.want(join.ReleaseDocument, r.Digest)
			why = "maybe of release " + r.Digest.Short() + ", whose document is not here"
		}
	}
	return why
}

// displayName returns the name of a release, such as "app 1.2".
func displayName(r *manifest.Release) string { return r.Component + " " + r.Version }
