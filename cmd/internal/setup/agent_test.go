package setup

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// The tests on real machines cover systemd. This launchctl only keeps track of whether a job is loaded.
const fakeLaunchctl = `#!/bin/sh
case $1 in
print) [ -e "$HOME/loaded" ] && printf '\tpid = 7\n'; exit ;;
bootstrap) [ -e "$3" ] && mkdir "$HOME/loaded" || exit 5 ;;
bootout) rmdir "$HOME/loaded" ;;
esac
echo "$1 ${2%/starling*}" >>"$HOME/calls"
`

func TestAgentServiceWithLaunchd(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("PATH", home+":"+os.Getenv("PATH"))
	require.NoError(t, os.WriteFile(filepath.Join(home, "launchctl"), []byte(fakeLaunchctl), 0o755))
	s, err := Machine{UID: 501}.AgentService(t.Context(), "darwin", swarmdir.Dir(home))
	require.NoError(t, err)

	argv := []string{"/opt/starling", "agent", "--dir", "/Users/a&b/<swarm>"}
	for _, unattended := range []bool{false, true} {
		require.NoError(t, s.Start(t.Context(), argv, unattended))
		data, err := os.ReadFile(filepath.Join(home, "Library/LaunchAgents", s.Name+".plist"))
		require.NoError(t, err)
		var job struct {
			Argv []string `xml:"dict>array>string"`
		}
		require.NoError(t, xml.Unmarshal(data, &job))
		require.Equal(t, argv, job.Argv)
		require.Equal(t, unattended, strings.Contains(string(data), "KeepAlive"))
		backup, err := s.BackUp(t.Context())
		require.NoError(t, err)
		require.Equal(t, unattended, backup.Unattended)
	}
	running, err := s.Running(t.Context())
	require.NoError(t, err)
	require.True(t, running)

	require.NoError(t, s.Remove(t.Context()))
	require.False(t, s.Installed())
	calls, err := os.ReadFile(filepath.Join(home, "calls"))
	require.NoError(t, err)
	require.Equal(t, strings.Repeat("bootstrap gui/501\nkickstart gui/501\nbootout gui/501\n", 2), string(calls))
}

func TestAgentServicesOfTwoDirectoriesDiffer(t *testing.T) {
	m := Machine{Root: t.TempDir()}
	_, err := m.AgentService(t.Context(), "linux", "/a/my swarm")
	require.ErrorContains(t, err, "systemd is not running")

	require.NoError(t, os.MkdirAll(m.Path("/run/systemd/system"), 0o755))
	a, err := m.AgentService(t.Context(), "linux", "/a/my swarm")
	require.NoError(t, err)
	b, err := m.AgentService(t.Context(), "linux", "/b/my swarm")
	require.NoError(t, err)
	require.Regexp(t, `^starling-agent-my_swarm-[0-9a-f]{6}\.service$`, a.Name)
	require.NotEqual(t, a.File, b.File)
}
