package component

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
)

type configWithSecret struct{ Configurer }

func (configWithSecret) ConfigFor(string, manifest.Digest) *install.RobotConfig {
	return &install.RobotConfig{Values: map[string]string{"PASSWORD": "hunter2", "MAP": "hall2"}, Secrets: []string{"PASSWORD"}}
}

func TestAFailedHookDoesNotRevealASecret(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "quiesce"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "quiesce", "10-park"), []byte("#!/bin/sh\necho hall2 refuses hunter2 >&2; exit 1"), 0o755))
	r := &Runner{env: Env{Config: configWithSecret{}}, cfg: Config{Hooks: install.Hooks{Dir: dir}}}
	require.EqualError(t, r.runHooks(t.Context(), install.HookInput{Point: install.Quiesce}), "quiesce/10-park: exit status 1: hall2 refuses [redacted]")
}
