package setup

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/config"
)

func TestUnitPassesSystemdAnalyze(t *testing.T) {
	tool, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	dir := filepath.Join(t.TempDir(), "at %h")
	require.NoError(t, os.Mkdir(dir, 0o755))
	program, file := filepath.Join(dir, "starlingd"), filepath.Join(t.TempDir(), NodeUnit)
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755))
	require.NoError(t, os.WriteFile(file, []byte(unitText([]string{program, "--config", ConfigFile}, Sandbox(&config.Config{Dir: "/usr/local/my state"})...)), 0o644))
	bbr := filepath.Join(filepath.Dir(file), BBRUnit)
	require.NoError(t, os.WriteFile(bbr, []byte(bbrUnitText(dir)), 0o644))
	out, err := exec.CommandContext(t.Context(), tool, "verify", "--man=no", file, bbr).CombinedOutput()
	require.NoError(t, err, string(out))
	require.Empty(t, string(out))
}

func TestUnitKeepsProgramsRunningAcrossRestarts(t *testing.T) {
	text := unitText([]string{"/usr/bin/starlingd"})
	for _, line := range []string{"KillMode=process", "OOMPolicy=continue", "Restart=always", "StartLimitIntervalSec=0", "Type=notify", "WatchdogSec=2min"} {
		require.Contains(t, text, "\n"+line+"\n")
	}
	require.NotContains(t, text, "network")
}

func TestTheSandboxLetsTheNodeWrite(t *testing.T) {
	lines := Sandbox(&config.Config{Dir: "/usr/local/my state", API: "/run/api.sock", Components: map[string]config.Component{
		"app": {Dir: "/usr/local/my state/slots/app"}, "maps": {Dir: "/data/maps"},
	}})
	require.Equal(t, []string{"ReadWritePaths=-/etc/starling\n", "ReadWritePaths=-/etc/systemd/system\n", "ReadWritePaths=\"-/usr/local/my state\"\n"}, lines[1:])
}

func TestBinaryInATemporaryDirectoryIsCopied(t *testing.T) {
	m := Machine{Root: t.TempDir()}
	from := filepath.Join(t.TempDir(), "starlingd")
	for _, text := range []string{"one", "two"} {
		require.NoError(t, os.WriteFile(from, []byte(text), 0o755))
		to, err := m.installedPath(from)
		require.NoError(t, err)
		require.Equal(t, m.Path("/usr/local/bin/starlingd"), to)
		data, err := os.ReadFile(to)
		require.NoError(t, err)
		require.Equal(t, text, string(data))
	}
	stays, err := exec.LookPath("true")
	require.NoError(t, err)
	to, err := m.installedPath(stays)
	require.NoError(t, err)
	require.Equal(t, stays, to)
	require.False(t, strings.HasPrefix(to, m.Root))
}

func TestNoWatchdogIsPromisedWithoutOne(t *testing.T) {
	m := Machine{Root: t.TempDir()}
	require.NoError(t, m.CheckWatchdog(0))
	require.ErrorContains(t, m.CheckWatchdog(time.Second), "expected at least 10s")
	require.ErrorContains(t, m.CheckWatchdog(time.Minute), "has no /dev/watchdog")
}

// An enabled node must still start at boot after a power loss at any step.
func TestSwitchToThePackagedUnitKeepsItEnabled(t *testing.T) {
	m := Machine{Root: t.TempDir()}
	own, packaged := filepath.Join(unitDir, NodeUnit), filepath.Join(PackageUnitDir, NodeUnit)
	link := m.Path(filepath.Join(unitDir, "multi-user.target.wants", NodeUnit))
	require.NoError(t, os.CopyFS(m.Root, fstest.MapFS{own[1:]: {Data: []byte(unitMark)}, packaged[1:]: {Data: []byte("text")}}))
	require.NoError(t, errors.Join(os.Mkdir(filepath.Dir(link), 0o755), os.Symlink(own, link)))
	for range 2 {
		_, err := m.WriteUnit(NodeUnit, "text")
		require.NoError(t, err)
		to, err := os.Readlink(link)
		require.NoError(t, err)
		require.Equal(t, packaged, to)
		require.NoFileExists(t, m.Path(own))
	}
}

// Writing a file of the system service removes the temporary files of an interrupted write.
func TestSetupRemovesItsLeftovers(t *testing.T) {
	dir := t.TempDir()
	app := filepath.Join(dir, "app")
	require.NoError(t, os.WriteFile(app, []byte("#!/bin/sh\n"), 0o755))
	for name, c := range map[string]struct {
		file, left string
		write      func(m Machine, path string) error
	}{
		"a program for the service": {"/usr/local/bin/app", ".app.1780", func(m Machine, _ string) error { _, err := m.installedPath(app); return err }},
		"the service's unit": {unitDir + "/" + NodeUnit, "." + NodeUnit + ".1780", func(m Machine, _ string) error {
			_, err := m.WriteUnit(NodeUnit, unitText([]string{"/usr/bin/starlingd"}))
			return err
		}},
		"the service's configuration": {ConfigFile, ".robot.yaml.1780", func(_ Machine, path string) error {
			return safefile.Write(path, nil, 0o644)
		}},
		"a changed configuration": {ConfigFile, ".robot.yaml.last.1780", func(_ Machine, path string) error {
			require.NoError(t, os.WriteFile(path, []byte("base: true\n"), 0o644))
			return SetConfigKey(path, "false", "base")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := Machine{Root: t.TempDir()}
			cmdtest.CheckSweeps(t, m.Path(c.file), c.left, func() error { return c.write(m, m.Path(c.file)) })
		})
	}
}
