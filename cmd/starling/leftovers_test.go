package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// A temporary file left by a power cut is removed when a command writes the same file again. Files
// with other names are kept.
func TestCommandsRemoveStaleTemporaryFiles(t *testing.T) {
	dir := t.TempDir()
	app := filepath.Join(dir, "app")
	require.NoError(t, os.WriteFile(app, []byte("#!/bin/sh\n"), 0o755))
	for name, c := range map[string]struct {
		file, left string
		write      func(m setup.Machine, path string) error
	}{
		"a key": {"/home/builder.key", ".builder.key.1780", func(_ setup.Machine, path string) error { _, err := keystore.BuilderKey(path); return err }},
		"a counter": {"/home/keys/halt.counter", ".halt.counter.1780", func(m setup.Machine, _ string) error {
			_, err := swarmdir.Dir(m.Path("/home")).NextCounter("halt", 0)
			return err
		}},
		"a release": {"/home/app.star", ".app.star.1780", func(_ setup.Machine, path string) error {
			l := &laptop{t, dir}
			l.must("release", "build", app, "--version", "1.0", "--counter", "1", "--run", "app", "-o", path, "--builder-key", filepath.Join(dir, "builder.key"))
			return nil
		}},
		"an export": {"/home/app.star", "app.star.part-1780", func(_ setup.Machine, path string) error {
			return safefile.ReplaceChecked(path, func(*os.File) error { return nil }, func(string) error { return nil })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := setup.Machine{Root: t.TempDir()}
			cmdtest.CheckSweeps(t, m.Path(c.file), c.left, func() error { return c.write(m, m.Path(c.file)) })
		})
	}
}
