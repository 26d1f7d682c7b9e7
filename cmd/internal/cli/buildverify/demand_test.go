package buildverify

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// An unverified build meets no demand, but is accepted if nothing is demanded.
func TestUnverifiedBuild(t *testing.T) {
	b := &Build{Version: "1.5", Unverified: "the provenance is invalid"}
	require.NoError(t, new(Demand).Check("app", b))
	for _, text := range []string{"revision", "builder", "lockfiles", "locks"} {
		var d Demand
		require.NoError(t, d.Set(text))
		require.ErrorContains(t, d.Check("app", b), "is invalid", text)
	}
}
