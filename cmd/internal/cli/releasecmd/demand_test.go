package releasecmd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// What cannot be verified meets no demand, and without one it stands in nobody's way.
func TestUnverifiedBuild(t *testing.T) {
	b := &buildView{Version: "1.5", Unverified: "its provenance does not verify"}
	require.NoError(t, new(Demand).Check("app", b))
	for _, text := range []string{"revision", "builder", "locks"} {
		var d Demand
		require.NoError(t, d.Set(text))
		require.ErrorContains(t, d.Check("app", b), "does not verify", text)
	}
}
