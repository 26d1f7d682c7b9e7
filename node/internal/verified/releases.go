package verified

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/join"
)

// Releases provides the releases whose documents are stored locally, signed or not.
type Releases struct {
	docs    Documents
	decoded DecodedCache[manifest.Release]
}

// NewReleases returns the releases in a document store.
func NewReleases(docs Documents) *Releases { return &Releases{docs: docs} }

// Get returns the release with this digest, or nil if its document is not stored.
func (r *Releases) Get(g manifest.Digest) *manifest.Release {
	if rel := r.decoded.Get(g); rel != nil {
		return rel
	}
	data, err := r.docs.Get(join.ReleaseDocument, g)
	if err != nil {
		return nil
	}
	rel, err := manifest.DecodeRelease(data)
	if err != nil {
		return nil
	}
	r.decoded.Put(g, rel)
	return rel
}

// All returns the stored releases, sorted by component and counter.
func (r *Releases) All() []*manifest.Release {
	all, err := r.docs.All(join.ReleaseDocument)
	if err != nil {
		return nil // treat an unreadable directory as empty
	}
	var out []*manifest.Release
	for _, g := range all {
		if rel := r.Get(g); rel != nil {
			out = append(out, rel)
		}
	}
	slices.SortStableFunc(out, func(a, b *manifest.Release) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Counter, b.Counter), cmp.Compare(a.Digest().String(), b.Digest().String()))
	})
	return out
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
	for _, rel := range r.All() {
		if rel.Component == component && rel.Version == version {
			found = rel
		}
	}
	return found
}

// MaxIntermediate limits the upgrade steps from a robot's release to the swarm's active release.
const MaxIntermediate = 8

// Intermediate reports whether release d is on an upgrade path to the active release, according to
// the stored releases. If a release document is missing, it calls the given function to request the
// document.
func (r *Releases) Intermediate(v *View, active manifest.Ref, d manifest.Digest, want func(join.DocumentKind, manifest.Digest) bool) bool {
	if v.Trust == nil {
		return false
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
				if l.Ref.Digest == d {
					return true
				}
				queue = append(queue, l.Ref.Digest)
			}
		}
	}
	return false
}
