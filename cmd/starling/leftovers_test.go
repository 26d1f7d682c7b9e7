package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// names are those in dir.
func names(t *testing.T, dir string) (out []string) {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}

// What a power cut leaves of a file that a command was writing goes when a command writes that file
// again. Other people's files have other names.
func TestACommandTakesItsLeftoversAway(t *testing.T) {
	dir := t.TempDir()
	app := filepath.Join(dir, "app")
	require.NoError(t, os.WriteFile(app, []byte("#!/bin/sh\n"), 0o755))
	for name, c := range map[string]struct {
		file, left string
		write      func(m machine, path string) error
	}{
		"a program for the service": {"/usr/local/bin/app", ".app.1780", func(m machine, _ string) error { _, err := m.installedPath(app); return err }},
		"the service's unit": {unitFolder + "/" + serviceUnit, "." + serviceUnit + ".1780", func(m machine, _ string) error {
			_, err := m.writeUnit(serviceUnit, unitText([]string{"/usr/bin/starlingd"}))
			return err
		}},
		"the service's configuration": {serviceFile, ".robot.yaml.1780", func(_ machine, path string) error {
			return writeFile(path, nil, 0o644)
		}},
		"a changed configuration": {serviceFile, ".robot.yaml.last.1780", func(_ machine, path string) error {
			require.NoError(t, os.WriteFile(path, []byte("base: true\n"), 0o644))
			return change(path, "false", "base")
		}},
		"a key": {"/home/builder.key", ".builder.key.1780", func(_ machine, path string) error { _, err := builderKey(path); return err }},
		"a counter": {"/home/keys/halt.counter", ".halt.counter.1780", func(m machine, _ string) error {
			_, err := home(m.path("/home")).nextCounter("halt", 0)
			return err
		}},
		"a release": {"/home/app.star", ".app.star.1780", func(_ machine, path string) error {
			l := &laptop{t, dir}
			l.must("release", "build", app, "--version", "1.0", "--counter", "1", "--run", "app", "-o", path, "--builder-key", filepath.Join(dir, "builder.key"))
			return nil
		}},
		"an export": {"/home/app.star", "app.star.part-1780", func(_ machine, path string) error {
			return replaceFile(path, func(*os.File) error { return nil }, func(string) error { return nil })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := machine{root: t.TempDir()}
			path := m.path(c.file)
			folder := filepath.Dir(path)
			require.NoError(t, os.MkdirAll(folder, 0o755))
			others := []string{".1780", c.left + "x", c.left + ".bak", "." + c.left, "other" + c.left}
			for _, n := range append(others, c.left) {
				require.NoError(t, os.WriteFile(filepath.Join(folder, n), nil, 0o600))
			}
			require.NoError(t, c.write(m, path))
			require.ElementsMatch(t, append(others, filepath.Base(path)), names(t, folder))
		})
	}
}

// Two commands may write the same file at once: neither takes away what the other is writing.
func TestACommandLeavesWhatAnotherOneIsWriting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt.counter")
	require.NoError(t, replacing(path, hidden, func() error {
		f, err := os.CreateTemp(filepath.Dir(path), hidden(filepath.Base(path))+"*")
		require.NoError(t, err)
		require.NoError(t, writeFile(path, []byte("1\n"), 0o600))
		return os.Rename(f.Name(), path)
	}))
	require.Equal(t, []string{"halt.counter"}, names(t, filepath.Dir(path)))
}
