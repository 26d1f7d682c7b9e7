package trust

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// ErrWithdrawn is returned for a release that the owners have withdrawn. Build a new release.
var ErrWithdrawn = errors.New("trust: the release was withdrawn")

const (
	// withdrawnField is the custom field of the targets that lists the withdrawn releases, oldest
	// first. Starling versions that do not know the field preserve it.
	withdrawnField = "x-starling-withdrawn"
	// maxWithdrawn bounds withdrawnField. The oldest entry is dropped. Its release stays unlisted, so
	// robots still refuse to install it.
	maxWithdrawn = 256
	// maxCounterGap is the largest plausible step between two counters of a component.
	maxCounterGap = 100_000
)

// withdrawnOf returns the withdrawn releases that t records. It skips invalid entries.
func withdrawnOf(t *targetsMeta) (out []Listed) {
	written, _ := t.Signed.UnrecognizedFields[withdrawnField].([]any) // nil if the field is absent or malformed
	for _, v := range written[max(0, len(written)-maxWithdrawn):] {
		var l Listed
		var digest string
		text, _ := v.(string)
		_, err := fmt.Sscan(text, &l.Component, &l.Ref.Version, &l.Ref.Counter, &digest)
		if err == nil {
			l.Ref.Digest, err = manifest.ParseDigest(digest)
		}
		if err == nil && manifest.ValidName(l.Component) && manifest.ValidVersion(l.Ref.Version) && !l.Ref.Digest.IsZero() {
			out = append(out, l)
		}
	}
	return out
}

// addWithdrawn appends releases to the withdrawn releases of t.
func addWithdrawn(t *targetsMeta, releases []Listed) {
	if len(releases) == 0 {
		return
	}
	all := append(withdrawnOf(t), releases...)
	var written []any
	for _, l := range all[max(0, len(all)-maxWithdrawn):] {
		written = append(written, fmt.Sprint(l.Component, " ", l.Ref.Version, " ", l.Ref.Counter, " ", l.Ref.Digest.String()))
	}
	t.Signed.UnrecognizedFields[withdrawnField] = written
}

// WithdrawnReleases returns the last 256 releases that the owners have withdrawn, oldest first. Their
// field Bytes is zero.
func (s *Set) WithdrawnReleases() []Listed { return slices.Clone(s.withdrawn) }

// Withdrawn reports whether the release with this digest is among the WithdrawnReleases.
func (s *Set) Withdrawn(d manifest.Digest) bool {
	return slices.ContainsFunc(s.withdrawn, func(l Listed) bool { return l.Ref.Digest == d })
}

// checkNotWithdrawn returns an error that wraps ErrWithdrawn if l was withdrawn.
func (s *Set) checkNotWithdrawn(l Listed) error {
	if s.Withdrawn(l.Ref.Digest) {
		return fmt.Errorf("%w: %s %s can never be installed again", ErrWithdrawn, l.Component, l.Ref.Version)
	}
	return nil
}

// Withdrawal returns the change that withdraws the given releases, which need not be listed. It also
// frees implausibly high counters, which could block a component for ever.
//
// If stolen is true, a thief may have signed and removed any release. The change then examines the
// counters of all components, and frees the version names of all removed releases.
func (s *Set) Withdrawal(releases []Listed, stolen bool) Change {
	c := Change{Keyring: s.Keyring(), Counters: map[string]uint64{}, ForgetVersions: stolen}
	gone, counters := map[manifest.Digest]bool{}, map[string][]uint64{}
	for _, l := range releases {
		if gone[l.Ref.Digest] {
			continue
		}
		gone[l.Ref.Digest], counters[l.Component] = true, append(counters[l.Component], l.Ref.Counter)
		if there, listed := s.ReleaseByDigest(l.Ref.Digest); listed {
			c.Remove = append(c.Remove, there)
		}
		if !s.Withdrawn(l.Ref.Digest) {
			c.Withdraw = append(c.Withdraw, Listed{Component: l.Component, Ref: l.Ref})
		}
	}
	for component, r := range s.removed {
		if stolen || counters[component] != nil {
			counters[component] = append(counters[component], r.counter)
		}
	}
	for _, l := range s.releases { // sorted by counter
		if !gone[l.Ref.Digest] {
			c.Counters[l.Component] = l.Ref.Counter
		}
	}
	for component, used := range counters {
		n := c.Counters[component]
		for _, next := range slices.Sorted(slices.Values(used)) {
			if next > n && next-n <= maxCounterGap {
				n = next
			}
		}
		c.Counters[component] = min(n, slices.Max(used))
	}
	maps.DeleteFunc(c.Counters, func(component string, _ uint64) bool { return counters[component] == nil })
	return c
}

// forgetVersions drops the version names of all removed releases.
func (rs removals) forgetVersions() {
	for component, r := range rs {
		rs[component] = removal{counter: r.counter, highest: "0"}
	}
}

// hasVersions reports whether rs remembers a version name.
func (rs removals) hasVersions() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(rs)), func(r removal) bool { return r.names != "" })
}
