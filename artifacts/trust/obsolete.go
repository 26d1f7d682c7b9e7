package trust

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// RecentReleases is the number of each component's newest releases that normally stay listed
	// even if nothing uses them.
	RecentReleases = 50
	// maxUnusedReleases bounds the recent releases of all components that are not in use at all.
	maxUnusedReleases = 200
	// maxUpgradeSteps is the length of the longest upgrade path that a robot follows.
	maxUpgradeSteps = 8
	// crowdedReleases and crowdedBytes define Crowded.
	crowdedReleases, crowdedBytes = 800, MaxBundleBytes / 8 * 7
)

// Usage describes the releases that must stay listed.
type Usage struct {
	// Recent is the number of each component's newest releases that stay. It is at least 1.
	Recent int
	// Keep lists releases that stay.
	Keep []manifest.Digest
	// Targets lists the releases that robots may install. They stay, together with their fallbacks,
	// their dependencies and the releases on their upgrade paths. They need not be listed yet.
	Targets []manifest.Digest
	// Release returns the document of a target or of a step towards it, or nil if it is unavailable.
	// It may be nil if there are no targets.
	Release func(manifest.Digest) *manifest.Release
}

// Crowded reports whether releases must be removed soon, so that changes of keys still fit.
func (s *Set) Crowded() bool {
	return len(s.releases) > crowdedReleases || len(s.bundle.Encode()) > crowdedBytes
}

// Obsolete returns the releases that may be removed. If the document of a release is unavailable,
// any older release of its component may be a fallback, and stays unless the set is crowded.
func (s *Set) Obsolete(u Usage) []Listed {
	stays, unknownBelow := s.required(u)
	used, all := map[string]bool{}, map[string]bool{}
	for _, l := range s.releases {
		if all[l.Component] = true; stays[l.Ref.Digest] {
			used[l.Component] = true
		}
	}
	if s.Crowded() {
		clear(unknownBelow)
	}
	var out []Listed
	newer := map[string]int{}
	for _, l := range slices.Backward(s.releases) {
		recent := max(1, u.Recent)
		if !used[l.Component] {
			recent = min(recent, maxUnusedReleases/(len(all)-len(used)))
		}
		if newer[l.Component]++; newer[l.Component] > recent && !stays[l.Ref.Digest] && l.Ref.Counter >= unknownBelow[l.Component] {
			out = append(out, l)
		}
	}
	slices.Reverse(out)
	return out
}

// required returns the releases that u names or depends on. For each component, it also returns the
// highest counter of a release whose document is unavailable.
func (s *Set) required(u Usage) (stays map[manifest.Digest]bool, unknownBelow map[string]uint64) {
	stays, unknownBelow = lists.Set(u.Keep), map[string]uint64{}
	visited := map[manifest.Digest]bool{}
	for step, next := 0, u.Targets; len(next) > 0; step++ {
		current := next
		next = nil
		for _, d := range current {
			if stays[d] = true; visited[d] || step == maxUpgradeSteps {
				continue
			}
			visited[d] = true
			rel := u.Release(d)
			if rel == nil {
				if l, ok := s.ReleaseByDigest(d); ok {
					unknownBelow[l.Component] = max(unknownBelow[l.Component], l.Ref.Counter)
				}
				continue
			}
			for _, f := range rel.Fallbacks {
				stays[f.Digest] = true
			}
			for _, n := range rel.Needs {
				if i, ok := slices.BinarySearchFunc(s.releases, Listed{Component: n.Component, Ref: manifest.Ref{Counter: n.Counter}}, byCounter); ok {
					stays[s.releases[i].Ref.Digest] = true
				}
			}
			for _, version := range rel.From {
				if l, ok := s.Release(rel.Component, version); ok {
					next = append(next, l.Ref.Digest)
				}
			}
		}
	}
	return stays, unknownBelow
}
