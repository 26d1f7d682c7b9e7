package inventory

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Use describes a cached image and why it is kept.
type Use struct {
	Names []string // "app 1.2 mk1" for each variant that uses the image, or "pack …"
	Pack  bool
	// Obsolete is true if no rollout can use the image, because its releases have left the trust metadata.
	Obsolete bool
	Need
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

// Uses returns the names of the given images and of all delta packs, and whether they are needed.
// An image is missing from the result if no stored release or pack notice refers to it.
func (s *Cache) Uses(v *verified.View, known *verified.Releases, needs *Needs, images []manifest.Digest) Uses {
	uses := Uses{}
	for _, d := range images {
		u, inSlot := &Use{Obsolete: allRemoved(v, known, d)}, s.InSlot(d)
		for _, rel := range known.WithImage(d) {
			for _, variant := range rel.Variants {
				if variant.Manifest == d {
					u.Names = append(u.Names, displayName(rel.Release)+" "+variant.Name)
				}
			}
			if need := needs.Of(rel.Component, rel.Ref); need.Reason != "" && !inSlot && (u.Reason == "" || need.Required && !u.Required) {
				u.Need = need
			}
			uses[d] = u
		}
	}
	for _, x := range s.notices(v) {
		if u := packUse(known, needs, x); len(u.Names) > 0 {
			u.Obsolete = allRemoved(v, known, x.To)
			uses[x.Pack] = u
		}
	}
	return uses
}

// allRemoved reports whether all known releases with an image have left the trust metadata.
func allRemoved(v *verified.View, known *verified.Releases, image manifest.Digest) bool {
	for _, rel := range known.WithImage(image) {
		if v.Trust == nil || !v.Trust.Removed(rel.Component, rel.Version) {
			return false
		}
	}
	return true
}

// notices returns the stored pack notices that have a valid signature.
func (s *Cache) notices(v *verified.View) (out []*delta.Notice) {
	all, err := s.docs.All(join.DeltaDocument)
	if err != nil {
		s.log.Warn("cannot list the notices of delta packs", "err", err)
	}
	for _, d := range all {
		data, err := s.docs.Get(join.DeltaDocument, d)
		if err != nil {
			continue
		}
		var claimed delta.Notice
		if e, err := envelope.Decode(data, envelope.Delta); err != nil || e.Open(delta.NoticeFormat, &claimed) != nil {
			continue
		}
		if x, err := OpenNotice(v, data, claimed.From, claimed.To); err == nil {
			out = append(out, x)
		}
	}
	return out
}

// packUse returns the names of a delta pack, and why the pack is needed. A pack is needed for the
// same reason as a release that it produces. It is never required, because it can be rebuilt. If
// several releases have the pack's old image, the name has the newest of them.
func packUse(known *verified.Releases, needs *Needs, x *delta.Notice) *Use {
	u := &Use{Pack: true}
	for _, to := range known.WithImage(x.To) {
		for _, variant := range to.Variants {
			if variant.Manifest != x.To {
				continue
			}
			for _, from := range slices.Backward(known.WithImage(x.From)) {
				if old := VariantBefore(from.Release, &variant); from.Component == to.Component && old != nil && old.Manifest == x.From {
					u.Names = append(u.Names, "pack "+to.Component+" "+from.Version+" → "+to.Version+" "+variant.Name)
					u.Reason = cmp.Or(needs.Of(to.Component, to.Ref).Reason, u.Reason)
					break
				}
			}
		}
	}
	return u
}

// Seeded returns the signed releases that describe the served images, sorted by component and
// counter: the releases that the order names, and for each image the newest release. An image that
// stays the same over many releases therefore adds only one.
func (s *Cache) Seeded(v *verified.View, known *verified.Releases) []trust.Listed {
	held := s.Held()
	all := make([]trust.Listed, 0, len(held))
	add := func(d manifest.Digest) bool {
		l, ok := v.Trust.ReleaseByDigest(d)
		if ok {
			all = append(all, l)
		}
		return ok
	}
	for _, r := range namedReleases(v.Order) {
		add(r.Digest)
	}
	for _, image := range held {
		for _, rel := range slices.Backward(known.WithImage(image)) {
			if add(rel.Ref.Digest) {
				break
			}
		}
	}
	slices.SortFunc(all, func(a, b trust.Listed) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Ref.Counter, b.Ref.Counter))
	})
	return slices.Compact(all)
}

// namedReleases returns the active and previous releases of an order, and those of its open rollout.
func namedReleases(o *order.Order) (refs []manifest.Ref) {
	if o == nil {
		return nil
	}
	for _, c := range o.Components {
		refs = append(refs, c.Active, c.Previous)
	}
	if r := o.Rollout; r != nil && !r.Status.Final() {
		refs = append(refs, r.Release, r.From)
	}
	return refs
}

// MissingRelease checks that this node has the document of every release that the order o names. If
// a document is missing, MissingRelease requests it and returns a description of the release.
// Otherwise it returns "". While a release's document is missing, any image might belong to that
// release.
func (s *Cache) MissingRelease(o *order.Order) (why string) {
	for _, r := range namedReleases(o) {
		if _, err := s.docs.Get(join.ReleaseDocument, r.Digest); !r.Digest.IsZero() && err != nil {
			s.want(join.ReleaseDocument, r.Digest)
			why = "may belong to release " + r.Digest.Short() + ", whose metadata is not downloaded yet"
		}
	}
	return why
}

// displayName returns the name of a release, such as "app 1.2".
func displayName(r *manifest.Release) string { return r.Component + " " + r.Version }
