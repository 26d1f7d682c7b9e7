package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// What cannot be verified meets no demand, and without one it stands in nobody's way.
func TestUnverifiedBuild(t *testing.T) {
	b := &buildView{Version: "1.5", Unverified: "its provenance does not verify"}
	require.NoError(t, new(demand).metBy("app", b))
	for _, text := range []string{"revision", "builder", "locks"} {
		var d demand
		require.NoError(t, d.Set(text))
		require.ErrorContains(t, d.metBy("app", b), "does not verify", text)
	}
}
