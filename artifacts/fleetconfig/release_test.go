package fleetconfig

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestTheDriverIdentifiesARelease(t *testing.T) {
	rel := &manifest.Release{Component: Component}
	require.False(t, IsRelease(rel))
	rel.Variants = []manifest.Variant{{Driver: "dirslot"}}
	require.False(t, IsRelease(rel), "a program of the same name")
	rel.Variants = append(rel.Variants, manifest.Variant{Driver: Component})
	require.True(t, IsRelease(rel))
}
