package fleetconfig

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// IsRelease reports whether a release holds the fleet configuration. The name of its component does not
// prove that, because robots may have a component of their own with that name.
func IsRelease(rel *manifest.Release) bool {
	return slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Driver == Component })
}

// DescribeVersion names a version of the fleet configuration in a sentence. The version is a small
// number, which needs a noun.
func DescribeVersion(version string) string { return "settings version " + version }
