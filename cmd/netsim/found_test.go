package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// foundBugs holds one shrunk regression scenario for each bug that the simulator has found. Each
// describes its bug, and fails with its own seed on the unfixed sources.
const foundBugs = "../../netsim/testdata/found"

// TestRegressionScenariosPass runs the regression scenarios in the exact build. All invariants must hold
// and all expectations must be met.
func TestRegressionScenariosPass(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("builds this program with a pinned runtime")
	}
	paths, err := filepath.Glob(filepath.Join(foundBugs, "*.yaml"))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	e := exactEngine(t)
	for _, path := range append(paths, "settings-faults", "settings-blamed", "pair-rename", "pair-power-cuts", "pair-rollbacks", "pair-catch-up", "pair-new-robot", "pair-failed", "pair-rollback-later") { // from the library
		t.Run(strings.TrimSuffix(filepath.Base(path), ".yaml"), func(t *testing.T) {
			s, err := open(path, io.Discard)
			require.NoError(t, err)
			r, err := e.run(t.Context(), s, runOptions{seed: s.Seed})
			require.NoError(t, err)
			require.True(t, r.Exact, "%v", r.Loose)
			require.True(t, r.OK(), "%s\n  it was: %s\n  replay: netsim run %s --seed %d -v", r.Why(), s.About, path, s.Seed)
		})
	}
}
