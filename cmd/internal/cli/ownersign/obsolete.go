package ownersign

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/join"
)

// documentsTimeout limits the download of the release documents that name fallbacks and upgrade paths.
const documentsTimeout = 20 * time.Second

// MakeRoom returns the releases to remove from a crowded set, and otherwise none. It is for changes that
// people review, and that older versions of Starling may have to sign. added may be nil.
func MakeRoom(ctx context.Context, c *cli.Env, set *trust.Set, added *manifest.Release) ([]trust.Listed, error) {
	if !set.Crowded() {
		return nil, nil
	}
	return obsolete(ctx, c, set, added, trust.RecentReleases)
}

// obsolete returns the releases of set that the swarm does not use, apart from the recent ones of each
// component. If the local node's knowledge may be outdated, it returns none unless set is crowded.
func obsolete(ctx context.Context, c *cli.Env, set *trust.Set, added *manifest.Release, recent int) ([]trust.Listed, error) {
	u := trust.Usage{Recent: recent}
	if len(set.Obsolete(u)) == 0 {
		return nil, nil
	}
	cl, all, err := inspect(ctx, c)
	if err != nil {
		return nil, err
	}
	if cl == nil {
		h, err := c.Home()
		if err != nil {
			return nil, err
		}
		if safefile.Missing(h.Path("node", "membership")) || !safefile.Missing(h.Path("node", "genesis")) {
			warnIfCrowded(c, set)
			return nil, nil
		}
	} else if s := all.Signing; s == nil || !s.Complete && !set.Crowded() {
		warnIfCrowded(c, set)
		return nil, nil
	} else {
		u.Keep, u.Targets = inUse(all, recent, set.Crowded())
	}
	if added != nil {
		u.Targets = append(u.Targets, added.Ref().Digest)
	}
	limited, cancel := context.WithTimeout(ctx, documentsTimeout)
	defer cancel()
	u.Release = func(d manifest.Digest) *manifest.Release {
		if added != nil && d == added.Ref().Digest {
			return added
		}
		if cl == nil {
			return nil
		}
		data, err := cl.Document(limited, join.ReleaseDocument, d.String())
		if err != nil {
			return nil // more releases then stay
		}
		rel, _ := set.VerifyRelease(data) // likewise
		return rel
	}
	return set.Obsolete(u), ctx.Err()
}

func warnIfCrowded(c *cli.Env, set *trust.Set) {
	if set.Crowded() {
		c.Warn("the trust metadata lists %d releases. Old releases are removed only while an agent of this version of Starling is running.", len(set.Releases()))
	}
}

// inUse returns the Keep and the Targets of a trust.Usage.
func inUse(all *node.Releases, recent int, crowded bool) (keep, targets []manifest.Digest) {
	keep, targets = slices.Clone(all.Signing.Keep), slices.Clone(all.Signing.Targets)
	active, newer := map[string]uint64{}, map[string]int{}
	for _, r := range all.Releases {
		if r.Active {
			active[r.Component] = r.Counter
		}
	}
	for _, r := range slices.Backward(all.Releases) {
		newer[r.Component]++
		pending := r.Counter > active[r.Component] && !r.Quarantined
		switch {
		case r.Active, r.Previous, r.Rolling:
			targets = append(targets, r.Digest)
		case pending && newer[r.Component] <= recent && len(r.Variants) > 0: // imported, so it may be rolled out
			targets = append(targets, r.Digest)
		case r.Counter < active[r.Component] && IsGenerated(r.Ref()): // even if it is blocked
		case r.Quarantined, pending && !all.Signing.SelectionsKnown && !crowded:
			keep = append(keep, r.Digest)
		}
	}
	return keep, targets
}

// RecentGenerated replaces trust.RecentReleases for releases with a generated version.
const RecentGenerated = 5

const generatedPrefix = "dev."

func generatedVersion(counter uint64) string { return fmt.Sprint(generatedPrefix, counter) }

// NextVersion generates the version and the counter of a component's next release. The counter is at
// least atLeast. It skips versions that a person has chosen before.
func NextVersion(set *trust.Set, component string, atLeast uint64) (version string, counter uint64) {
	for counter = max(atLeast, set.Counter(component)+1); ; counter++ {
		version = generatedVersion(counter)
		if _, listed := set.Release(component, version); !listed && !set.Removed(component, version) {
			return version, counter
		}
	}
}

// IsGenerated reports whether a release has a version from NextVersion. Its counter may be 0 for unknown.
func IsGenerated(r manifest.Ref) bool {
	return r.Version == generatedVersion(r.Counter) || r.Counter == 0 && strings.HasPrefix(r.Version, generatedPrefix)
}
