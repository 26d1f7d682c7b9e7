package main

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

	"github.com/starling-swarm/starling/node/config"
)

func TestSystemdFindsNothingToSayOfTheUnit(t *testing.T) {
	tool, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	dir := filepath.Join(t.TempDir(), "at %h")
	require.NoError(t, os.Mkdir(dir, 0o755))
	program, file := filepath.Join(dir, "starlingd"), filepath.Join(t.TempDir(), serviceUnit)
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755))
	require.NoError(t, os.WriteFile(file, []byte(unitText([]string{program, "--config", serviceFile}, sandboxFor(&config.Config{Dir: "/usr/local/my state"})...)), 0o644))
	bbr := filepath.Join(filepath.Dir(file), bbrUnit)
	require.NoError(t, os.WriteFile(bbr, []byte(bbrUnitText(dir)), 0o644))
	out, err := exec.CommandContext(t.Context(), tool, "verify", "--man=no", file, bbr).CombinedOutput()
	require.NoError(t, err, string(out))
	require.Empty(t, string(out))
}

func TestTheUnitLetsTheRobotsProgramLive(t *testing.T) {
	text := unitText([]string{"/usr/bin/starlingd"})
	for _, line := range []string{"KillMode=process", "OOMPolicy=continue", "Restart=always", "StartLimitIntervalSec=0", "Type=notify", "WatchdogSec=2min"} {
		require.Contains(t, text, "\n"+line+"\n")
	}
	require.NotContains(t, text, "network")
}

func TestTheSandboxLetsTheNodeWrite(t *testing.T) {
	lines := sandboxFor(&config.Config{Dir: "/usr/local/my state", API: "/run/api.sock", Components: map[string]config.Component{
		"app": {Dir: "/usr/local/my state/slots/app"}, "maps": {Dir: "/data/maps"},
	}})
	require.Equal(t, []string{"ReadWritePaths=-/etc/starling\n", "ReadWritePaths=-/etc/systemd/system\n", "ReadWritePaths=\"-/usr/local/my state\"\n"}, lines[1:])
}

func TestOnlyRootChangesServices(t *testing.T) {
	c := &cli{machine: machine{root: t.TempDir(), uid: 1000}, typed: typed([]string{"join", "my invite.json", "--service"})}
	err := c.machine.mayChange(c.typed)
	require.ErrorContains(t, err, "only root may; next: sudo starling join 'my invite.json' --service")
}

func TestAProgramThatMayGoIsCopied(t *testing.T) {
	m := machine{root: t.TempDir()}
	from := filepath.Join(t.TempDir(), "starlingd")
	for _, text := range []string{"one", "two"} {
		require.NoError(t, os.WriteFile(from, []byte(text), 0o755))
		to, err := m.installedPath(from)
		require.NoError(t, err)
		require.Equal(t, m.path("/usr/local/bin/starlingd"), to)
		data, err := os.ReadFile(to)
		require.NoError(t, err)
		require.Equal(t, text, string(data))
	}
	stays, err := exec.LookPath("true")
	require.NoError(t, err)
	to, err := m.installedPath(stays)
	require.NoError(t, err)
	require.Equal(t, stays, to)
	require.False(t, strings.HasPrefix(to, m.root))
}

func TestNoWatchdogIsPromisedWithoutOne(t *testing.T) {
	m := machine{root: t.TempDir()}
	require.NoError(t, m.mayWatch(0))
	require.ErrorContains(t, m.mayWatch(time.Second), "want 10s or more")
	require.ErrorContains(t, m.mayWatch(time.Minute), "has no /dev/watchdog")
}

// Whenever the power goes, a node that started at a boot still does.
func TestAUnitStaysEnabledWhenThePackagesServes(t *testing.T) {
	m := machine{root: t.TempDir()}
	own, packaged := filepath.Join(unitFolder, serviceUnit), filepath.Join(packageUnits, serviceUnit)
	link := m.path(filepath.Join(unitFolder, "multi-user.target.wants", serviceUnit))
	require.NoError(t, os.CopyFS(m.root, fstest.MapFS{own[1:]: {Data: []byte(unitMark)}, packaged[1:]: {Data: []byte("text")}}))
	require.NoError(t, errors.Join(os.Mkdir(filepath.Dir(link), 0o755), os.Symlink(own, link)))
	for range 2 {
		_, err := m.writeUnit(serviceUnit, "text")
		require.NoError(t, err)
		to, err := os.Readlink(link)
		require.NoError(t, err)
		require.Equal(t, packaged, to)
		require.NoFileExists(t, m.path(own))
	}
}
