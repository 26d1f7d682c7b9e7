package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// An image is not removed while it is read, and readers wait for a removal in progress.
func TestImageInUseIsNotRemoved(t *testing.T) {
	var l References
	d, removed := manifest.Sum([]byte("image")), 0
	remove := func() error { removed++; return nil }
	one, two := l.Hold(d), l.Hold(d)
	ok, err := l.RemoveIfUnused(d, remove)
	require.NoError(t, err)
	require.False(t, ok)
	one()
	require.True(t, l.InUse(d))
	two()
	require.False(t, l.InUse(d))

	ok, err = l.RemoveIfUnused(d, func() error {
		require.False(t, l.mu.TryLock(), "lend would not wait")
		return remove()
	})
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, 1, removed)
}
