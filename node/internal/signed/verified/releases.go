package verified

import (
	"cmp"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/join"
)

// Releases provides the releases whose documents are stored locally, signed or not. It keeps them
// in memory, and reads the directory again only after a release document was stored. It is safe for
// concurrent use.
type Releases struct {
	docs   Documents
	cached atomic.Pointer[catalog]
}

// A StoredRelease is a release document with its digest.
type StoredRelease struct {
	*manifest.Release
	Ref manifest.Ref
}

// A catalog is an immutable index of the stored releases. The document store bounds its size.
type catalog struct {
	version  uint64          // of the document store; see sharedState.releasesStored
	complete bool            // false if a document could not be read
	all      []StoredRelease // sorted by component and counter
	byDigest map[manifest.Digest]StoredRelease
	byImage  map[manifest.Digest][]StoredRelease // in the order of all
}

// NewReleases returns the releases in a document store.
func NewReleases(docs Documents) *Releases {
	r := &Releases{docs: docs}
	r.cached.Store(&catalog{})
	return r
}

// catalog returns the current index. It decodes only the documents that the previous index lacks.
func (r *Releases) catalog() *catalog {
	old, version := r.cached.Load(), r.docs.shared.releasesStored.Load()
	if old.complete && old.version == version {
		return old
	}
	digests, err := r.docs.All(join.ReleaseDocument)
	c := &catalog{version: version, complete: err == nil, byDigest: map[manifest.Digest]StoredRelease{}, byImage: map[manifest.Digest][]StoredRelease{}}
	for _, g := range digests {
		s, ok := old.byDigest[g]
		if !ok {
			data, err := r.docs.read(join.ReleaseDocument, g)
			if err != nil {
				c.complete = false
				continue
			}
			if s.Release, err = manifest.DecodeRelease(data); err != nil {
				continue
			}
			s.Ref = manifest.Ref{Version: s.Version, Counter: s.Counter, Digest: g}
		}
		c.all, c.byDigest[g] = append(c.all, s), s
	}
	slices.SortStableFunc(c.all, func(a, b StoredRelease) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Counter, b.Counter))
	})
	for _, s := range c.all {
		for i, v := range s.Variants {
			if !slices.ContainsFunc(s.Variants[:i], func(w manifest.Variant) bool { return w.Manifest == v.Manifest }) {
				c.byImage[v.Manifest] = append(c.byImage[v.Manifest], s)
			}
		}
	}
	if !onlooker.Looks() {
		r.cached.CompareAndSwap(old, c) // a slower call must not replace a newer index
	}
	return c
}

// Get returns the release with this digest, or nil if its document is not stored.
func (r *Releases) Get(g manifest.Digest) *manifest.Release {
	if s, ok := r.catalog().byDigest[g]; ok {
		return s.Release
	}
	data, err := r.docs.read(join.ReleaseDocument, g) // a concurrent Put may just have written it
	if err != nil {
		return nil
	}
	rel, err := manifest.DecodeRelease(data)
	if err != nil {
		return nil
	}
	return rel
}

// WithImage returns the stored releases that have a variant with this image, sorted by component
// and counter. The caller must not modify the result.
func (r *Releases) WithImage(image manifest.Digest) []StoredRelease {
	return r.catalog().byImage[image]
}

// Named returns the release with this component and version, or nil if there is none. If several
// releases match, it prefers the release that the owner has signed, and otherwise returns the
// newest.
func (r *Releases) Named(v *View, component, version string) *manifest.Release {
	if v != nil && v.Trust != nil {
		if l, ok := v.Trust.Release(component, version); ok {
			if rel := r.Get(l.Ref.Digest); rel != nil {
				return rel
			}
		}
	}
	var found *manifest.Release
	for _, rel := range r.catalog().all {
		if rel.Component == component && rel.Version == version {
			found = rel.Release
		}
	}
	return found
}

// MaxIntermediate limits the upgrade steps from a robot's release to the swarm's active release.
const MaxIntermediate = 8

// Intermediate reports whether release d is on an upgrade path to the active release; see
// Intermediates.
func (r *Releases) Intermediate(v *View, active manifest.Ref, d manifest.Digest, want func(join.DocumentKind, manifest.Digest) bool) bool {
	for g := range r.Intermediates(v, active, want) {
		if g == d {
			return true
		}
	}
	return false
}

// Intermediates yields the releases on the upgrade paths to the active release, according to the
// stored releases. If a release document is missing, it calls want to request the document.
func (r *Releases) Intermediates(v *View, active manifest.Ref, want func(join.DocumentKind, manifest.Digest) bool) iter.Seq[manifest.Digest] {
	return func(yield func(manifest.Digest) bool) {
		if v.Trust == nil {
			return
		}
		queue, seen := []manifest.Digest{active.Digest}, map[manifest.Digest]bool{}
		for len(queue) > 0 && len(seen) < MaxIntermediate*manifest.MaxFrom {
			at := queue[0]
			queue = queue[1:]
			if seen[at] {
				continue
			}
			seen[at] = true
			doc, err := r.docs.Get(join.ReleaseDocument, at)
			if err != nil {
				want(join.ReleaseDocument, at)
				continue
			}
			rel, err := v.Trust.VerifyRelease(doc)
			if err != nil {
				continue
			}
			for _, version := range rel.From {
				if l, ok := v.Trust.Release(rel.Component, version); ok && !v.Order.Quarantined(l.Ref.Digest) {
					if !yield(l.Ref.Digest) {
						return
					}
					queue = append(queue, l.Ref.Digest)
				}
			}
		}
	}
}

// Withdrawn reports whether the owners have withdrawn or disowned the release with digest d.
func (v *View) Withdrawn(d manifest.Digest) bool {
	return v.Refusals.Disowns(d) || v.WithdrawnByName(d)
}

// WithdrawnByName reports whether the trust metadata of any history lists the release as withdrawn.
func (v *View) WithdrawnByName(d manifest.Digest) bool {
	return v.Trust != nil && v.Trust.Withdrawn(d) || slices.ContainsFunc(v.Split.Trusts, func(s *trust.Set) bool { return s.Withdrawn(d) })
}
