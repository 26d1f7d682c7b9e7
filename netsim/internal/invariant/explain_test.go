package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestSwitchBreaksAPromiseOnlyIfNothingHasChanged(t *testing.T) {
	before, release := premise{order: manifest.Digest{1}}, manifest.Digest{7}
	p := promise{before, release, "r1 runs 1.0"}
	require.True(t, p.brokenBy(before, release))
	require.False(t, p.brokenBy(premise{order: manifest.Digest{2}}, release), "a new order")
	require.False(t, p.brokenBy(before, manifest.Digest{6}), "the robot has fallen back to another release")
	require.False(t, promise{premise: before, keeps: release}.brokenBy(before, release), "no promise")
}
