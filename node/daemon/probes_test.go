package daemon

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
)

// A missing probe command can be detected only once a release is installed.
func TestProbesThatTheReleaseLacksAreNamed(t *testing.T) {
	dir := t.TempDir()
	invite(t, dir, "orchard-3")
	c := load(t, dir, "dir: state\njoin: invite.json\ncomponents: {app: {probes: [{name: nav, exec: [./check]}, {name: os, exec: [uname]}]}}\n")
	notes, err := Check(c)
	require.NoError(t, err)
	require.Len(t, notes, 1)

	slot := filepath.Join(dir, "state", "slots", "app", "current")
	require.NoError(t, os.MkdirAll(slot, 0o700))
	notes, err = Check(c)
	require.NoError(t, err)
	require.Equal(t, `warning: components.app: probe "nav": the installed release does not contain ./check; a new release without this file is rolled back`, notes[len(notes)-1])

	require.NoError(t, os.WriteFile(filepath.Join(slot, "check"), nil, 0o700))
	notes, err = Check(c)
	require.NoError(t, err)
	require.Len(t, notes, 1)

	c.Log.Level = "loud"
	_, err = Check(c)
	require.ErrorContains(t, err, `log.level "loud"`)
}

// Users who never run --check find the warning in the log.
func TestANodeWarnsOfAProbeThatCanNeverSucceed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	for probe, warns := range map[string]bool{"localhost:8080/ok": true, "http://localhost:8080/ok": false} {
		require.NoError(t, os.WriteFile(file, []byte("dir: state\ncomponents: {app: {probes: [{name: web, http: \""+probe+"\"}]}}\n"), 0o600))
		var log bytes.Buffer
		run := newAttempt(file, nil, &log, func(*config.Config, *slog.Logger) (Options, error) { return Options{}, nil })
		require.ErrorIs(t, run(t.Context()), node.ErrNotJoined)
		require.Equal(t, warns, strings.Contains(log.String(), "no release can be committed"), log.String())
		require.Equal(t, warns, strings.Contains(log.String(), "use http://localhost:8080/ok"), log.String())
	}
}
