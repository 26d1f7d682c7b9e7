package install

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
)

// All drivers must pass the contract in contract_test.go. This file sets up each of them.

func TestContract(t *testing.T) {
	slowtest.Skip(t)
	t.Run("process", kind{make: dirSlot}.keepsContract)
	t.Run("data", kind{make: dataDriver, still: true}.keepsContract)
	t.Run("exec", kind{make: scriptDriver}.keepsContract)
}

func TestSystemdContract(t *testing.T) {
	needSystemd(t)
	r := robot{service: map[string]string{}}
	t.Run("service", kind{robot: r, make: dirSlot}.keepsContract)
	t.Run("unit", kind{robot: r, make: unitDriver}.keepsContract)
	t.Run("exec", kind{robot: r, make: scriptDriver}.keepsContract)
}

func TestContainerContract(t *testing.T) { engineContract(t, robot{contained: true}) }

func TestComposeContract(t *testing.T) { engineContract(t, robot{composed: true}) }

func engineContract(t *testing.T, r robot) {
	for name, need := range map[string]func(*testing.T){"podman": needEngine, "docker": needDocker} {
		t.Run(name, func(t *testing.T) {
			need(t)
			r.t, r.root, r.engine = t, t.TempDir(), name
			if r.composed && !r.driver().Capabilities().Compose {
				t.Skip("needs a compose tool")
			}
			kind{robot: r, make: dirSlot}.keepsContract(t)
		})
	}
}

func dirSlot(r robot) (Driver, error) {
	return NewDirSlot(DirSlotConfig{
		Root: r.root, Component: "app", Grace: 2 * time.Second, RestoreData: true, Launcher: r.launcher(),
		Engine: cmp.Or(r.engine, "podman"), ContainerOptions: []string{"--pid=host"},
	})
}

func dataDriver(r robot) (Driver, error) {
	return NewData(DataConfig{Root: r.root, Component: "app", Reload: []string{"sh", "-c", `echo "$STARLING_VERSION" >>data/db; echo "$RATE" >data/rate`}})
}

func unitDriver(r robot) (Driver, error) {
	name, units := "test-"+command.InstanceName("app", r.root)+".service", "/run/systemd/system"
	if fsutil.Missing(filepath.Join(units, name)) {
		writeExecutable(r.t, filepath.Join(units, name), "[Service]\nTasksMax=100\nMemoryMax=1G\nCPUQuota=150%\nExecStart="+r.root+"/app/current/run\n")
	}
	return NewUnit(UnitConfig{Root: r.root, Component: "app", Unit: name, UnitDirs: []string{units}, Launcher: r.launcher()})
}

func scriptDriver(r robot) (Driver, error) {
	if _, err := exec.LookPath("setsid"); err != nil {
		r.t.Skip("the driver script needs setsid")
	}
	script, err := filepath.Abs(filepath.Join(r.root, "drive"))
	require.NoError(r.t, err)
	// Another process writes the script. If this one forked while it had the file open, executing
	// it would fail with ETXTBSY.
	require.NoError(r.t, exec.Command("sh", "-c", `[ -e "$0" ] || { printf %s "$1" >"$0" && chmod +x "$0"; }`, script, driveScript).Run())
	return NewScript(ScriptConfig{
		Path: script, Root: filepath.Join(r.root, "app"), Component: "app", Every: 50 * time.Millisecond, Launcher: r.launcher(),
		Can: Capabilities{Atomic: true, AB: true},
	})
}

const driveScript = `#!/bin/sh
runs() { [ -e pid ] && grep -qs '^State:.[RSD]' "/proc/$(cat pid)/status"; }
case $1 in
activate | revert)
  if runs; then kill "$(cat pid)"; while runs; do sleep 0.02; done; fi
  [ -n "$STARLING_SLOT" ] || exit 0
  ln -sfn "$STARLING_SLOT" current
  export STARLING_DATA="$PWD/data" STARLING_CACHE="$PWD/cache" STARLING_VERSION="$(sed 's/.*"version":"\([^"]*\)".*/\1/')"
  echo $(setsid sh -c 'echo $$; exec current/run >>log 2>&1' &) >pid ;;
commit) ln -sfn "$STARLING_SLOT" committed ;;
status) printf '{"slot":"%s","committed":"%s","running":"%s"}' "$(readlink current)" "$(readlink committed)" "$(runs && readlink current)" ;;
esac
`
