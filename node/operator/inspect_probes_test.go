package operator

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

func TestALauncherWithoutAProbeGetsAWarning(t *testing.T) {
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "app.tar")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "run"), []byte("#!/bin/sh\nexec roslaunch nav nav.launch\n"), 0o755))
	require.NoError(t, exec.Command("tar", "-C", dir, "-cf", archive, ".").Run())
	warnings := func(v bundle.VariantSpec) string {
		found, err := Inspect(t.Context(), &bundle.Spec{Variants: []bundle.VariantSpec{v}}, false)
		require.NoError(t, err)
		return fmt.Sprint(found.Warnings)
	}
	require.Contains(t, warnings(bundle.VariantSpec{Path: dir}), "roslaunch keeps running")
	require.Contains(t, warnings(bundle.VariantSpec{Path: archive}), "roslaunch keeps running")
	require.Contains(t, warnings(bundle.VariantSpec{Path: dir, Run: []string{"ros2", "launch", "nav.py"}}), "ros2 launch keeps running")
	require.NotContains(t, warnings(bundle.VariantSpec{Path: dir, Run: []string{"ros2", "run", "nav", "planner"}}), "probe")
	require.NotContains(t, warnings(bundle.VariantSpec{Path: dir, Settings: []byte(`{"probes": [{"name": "up", "file": "up"}]}`)}), "probe")
	require.Contains(t, warnings(bundle.VariantSpec{Path: dir, Settings: []byte(`{"beside": true, "probes": [{"name": "up", "file": "up"}]}`)}), "previous container")
}
