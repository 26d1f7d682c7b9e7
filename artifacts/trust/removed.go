package trust

import (
	"cmp"
	"encoding/base64"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// removedField is the custom field of the targets that describes the releases that have left the
	// list. Starling versions that do not know the field preserve it.
	removedField = "x-starling-removed"
	// maxRemovedNames bounds the version names that are remembered for one component; the oldest is
	// dropped.
	maxRemovedNames = 1024
	// maxRemovedComponents bounds the components in removedField. Components without a listed
	// release are dropped first.
	maxRemovedComponents = 32
	// fingerprintChars is the length of a name's fingerprint, which has 48 bits.
	fingerprintChars = 8
)

// A removal describes the releases of one component that have left the list. Its size is bounded.
type removal struct {
	counter uint64 // the highest counter
	highest string // the highest version, by compareVersions
	names   string // fingerprints of the versions, oldest first
}

// removals holds the removal of each component.
type removals map[string]removal

func fingerprint(version string) string {
	d := manifest.Sum([]byte(version))
	return base64.RawURLEncoding.EncodeToString(d[:])[:fingerprintChars]
}

func (r removal) has(version string) bool {
	want := fingerprint(version)
	for rest := r.names; len(rest) >= fingerprintChars; rest = rest[fingerprintChars:] {
		if rest[:fingerprintChars] == want {
			return true
		}
	}
	return false
}

// with returns r after the removal of one more release.
func (r removal) with(ref manifest.Ref) removal {
	r.counter = max(r.counter, ref.Counter)
	if compareVersions(ref.Version, r.highest) > 0 {
		r.highest = ref.Version
	}
	r.names += fingerprint(ref.Version)
	r.names = r.names[max(0, len(r.names)-maxRemovedNames*fingerprintChars):]
	return r
}

var versionPart = regexp.MustCompile(`\d+|\D+`)

// compareVersions is a total order of names in which 1.10 follows 1.9.
func compareVersions(a, b string) int {
	return slices.CompareFunc(versionPart.FindAllString(a, -1), versionPart.FindAllString(b, -1), func(x, y string) int {
		return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
	})
}

// removalsOf returns the removals that t records. It skips invalid entries.
func removalsOf(t *targetsMeta) removals {
	out := removals{}
	written, _ := t.Signed.UnrecognizedFields[removedField].(map[string]any) // nil if the field is absent or malformed
	for component, v := range written {
		fields, _ := v.(map[string]any)
		text := func(name string) string { s, _ := fields[name].(string); return s }
		counter, err := strconv.ParseUint(text("counter"), 10, 64)
		r := removal{counter, text("highest"), text("names")}
		if err == nil && manifest.ValidName(component) && manifest.ValidVersion(r.highest) &&
			len(r.names)%fingerprintChars == 0 && len(r.names) <= maxRemovedNames*fingerprintChars {
			out[component] = r
		}
	}
	return out
}

// write records rs in t, whose releases are given as listed.
func (rs removals) write(t *targetsMeta, listed []Listed) {
	gone := func(component string) int {
		if _, ok := slices.BinarySearchFunc(listed, component, func(l Listed, c string) int { return cmp.Compare(l.Component, c) }); ok {
			return 0
		}
		return 1
	}
	components := slices.SortedFunc(maps.Keys(rs), func(a, b string) int { return cmp.Or(gone(a)-gone(b), cmp.Compare(a, b)) })
	written := map[string]any{}
	for _, c := range components[:min(len(components), maxRemovedComponents)] {
		// The counter is a string, because a JSON number in a custom field is rounded to 53 bits.
		written[c] = map[string]any{"counter": strconv.FormatUint(rs[c].counter, 10), "highest": rs[c].highest, "names": rs[c].names}
	}
	if delete(t.Signed.UnrecognizedFields, removedField); len(written) > 0 {
		t.Signed.UnrecognizedFields[removedField] = written
	}
}

// Counter returns the highest counter of a component's releases, including those that have left the
// list. A new release needs a higher counter.
func (s *Set) Counter(component string) uint64 {
	n := s.removed[component].counter
	for _, l := range s.releases {
		if l.Component == component {
			n = max(n, l.Ref.Counter)
		}
	}
	return n
}

// Removed reports whether a release with this version has left the list. The metadata remembers the
// last 1,024 such versions of each component, and refuses to list them again.
func (s *Set) Removed(component, version string) bool { return s.removed[component].has(version) }

// MayBeForgotten reports whether a release with this version may have left the list too long ago
// for Removed to report it. It is false for a version above all that have left.
func (s *Set) MayBeForgotten(component, version string) bool {
	r := s.removed[component]
	return len(r.names) == maxRemovedNames*fingerprintChars && compareVersions(version, r.highest) <= 0
}

// MayHaveRemoved reports whether l was removed or withdrawn, or is so much older than the removed
// releases that its version would be forgotten.
func (s *Set) MayHaveRemoved(l Listed) bool {
	r := s.removed[l.Component]
	old := r.counter > l.Ref.Counter && r.counter-l.Ref.Counter >= maxRemovedNames
	return r.has(l.Ref.Version) || s.Withdrawn(l.Ref.Digest) || old && s.MayBeForgotten(l.Component, l.Ref.Version)
}
