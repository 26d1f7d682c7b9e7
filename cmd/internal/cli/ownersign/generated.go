package ownersign

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
)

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
