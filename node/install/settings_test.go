package install

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// writeSettings writes the settings of the release in a slot.
func (r robot) writeSettings(slot update.Slot, s manifest.Settings) {
	data, err := s.Encode()
	require.NoError(r.t, err)
	require.NoError(r.t, os.WriteFile(filepath.Join(r.root, "app", slot.String(), manifest.SettingsFile), data, 0o644))
}

func TestDamagedSettingsAreAnError(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	p := r.write(update.A, ready)
	require.NoError(t, d.Activate(bounded(t), p, false))
	require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.A), manifest.SettingsFile), nil, 0o644))
	require.ErrorIs(t, d.Watches()[0].Prober.Probe(t.Context()), manifest.ErrInvalid)
	require.ErrorIs(t, d.Start(bounded(t), p), manifest.ErrInvalid)
}

func TestAReleaseBoundsItsLog(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	defer r.run(d)()
	p := r.write(update.A, "head -c 100000 /dev/zero; "+ready)
	r.writeSettings(update.A, manifest.Settings{Limits: manifest.Limits{LogBytes: 16 << 10}})
	require.NoError(t, d.Activate(bounded(t), p, false))
	require.Eventually(t, func() bool {
		info, err := os.Stat(d.cfg.Log + ".1")
		return err == nil && info.Size() == 16<<10
	}, testTimeout, 10*time.Millisecond)
}

func TestUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can run a program as another user")
	}
	runsAsUser(t, robot{})
}

func TestSystemdUser(t *testing.T) {
	needSystemd(t)
	runsAsUser(t, robot{service: map[string]string{}})
}

func TestContainerUser(t *testing.T) {
	needEngine(t)
	runsAsUser(t, robot{contained: true})
}

// runsAsUser switches from a release that runs as root to one with its own user, on a robot whose
// settings name root.
func runsAsUser(t *testing.T, r robot) {
	var err error
	r.t, r.own = t, manifest.Settings{User: "root"}
	r.root, err = os.MkdirTemp("/tmp", "starling-user") // accessible to all users
	require.NoError(t, errors.Join(err, os.Chmod(r.root, 0o755)))
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(r.root)) })
	d := r.driver()
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	first := r.up()

	p := r.write(update.B, "set -e; echo >>/dev/stderr; "+ready)
	r.writeSettings(update.B, manifest.Settings{User: "no-such-user"})
	for _, err := range []error{d.Install(bounded(t), p), d.Activate(bounded(t), p, false)} {
		require.ErrorIs(t, err, ErrLater)
		require.ErrorContains(t, err, "useradd")
	}
	require.True(t, running(first))

	r.writeSettings(update.B, manifest.Settings{User: "nobody", Groups: []string{"20"}, Probes: []manifest.Probe{{Name: "who", Exec: []string{"grep", "^Uid:.65534", "/proc/self/status"}}}})
	require.NoError(t, d.Activate(bounded(t), p, false))
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.up()))
	require.NoError(t, err)
	require.Regexp(t, `(?s)Uid:\t65534.*Groups:\t20 `, string(status))
	require.NoError(t, d.Watches()[0].Prober.Probe(bounded(t)))
	require.Contains(t, r.read(d, update.B, manifest.Source{Exec: []string{"grep", "^Uid", "/proc/self/status"}}), "Uid:\t65534", "a source has a probe's rights")

	// The same holds in a rollback from a release that has recreated the files as root.
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, `mv "$STARLING_DATA/db" "$STARLING_DATA/old"; `+ready), false))
	r.up()
	require.NoError(t, d.Activate(bounded(t), p, true))
	r.up()

	roots := filepath.Join(d.cfg.Data, "roots")
	require.NoError(t, os.WriteFile(roots, nil, 0o600))
	require.NoError(t, r.driver().Start(bounded(t), p))
	r.up()
	info, err := os.Stat(roots)
	require.NoError(t, err)
	require.Zero(t, info.Sys().(*syscall.Stat_t).Uid, "a further start does not walk the data")
}

// The lower limit applies, both to a transient service and to a user's unit. Limits are rolled back
// with their release.
func TestSystemdLimits(t *testing.T) {
	needSystemd(t)
	r := robot{t: t, root: t.TempDir(), service: map[string]string{}, own: manifest.Settings{Limits: manifest.Limits{MemoryBytes: 1 << 30, CPUPercent: 150, Tasks: 100}}}
	own, err := unitDriver(r)
	require.NoError(t, err)
	service := r.driver()
	a, b := r.write(update.A, ready), r.write(update.B, ready)
	r.writeSettings(update.B, manifest.Settings{Limits: manifest.Limits{MemoryBytes: 64 << 20, CPUPercent: 200, Tasks: 50}})
	for name, d := range map[string]Driver{service.service.Name: service, own.(*Unit).cfg.Unit: own} {
		limits := func(p Payload) []string {
			require.NoError(t, d.Activate(bounded(t), p, false))
			r.up()
			out, err := unit.Systemctl(bounded(t), "show", name)
			require.NoError(t, err)
			s := unit.ParseState(string(out))
			return []string{s["MemoryMax"], s["CPUQuotaPerSecUSec"], s["TasksMax"]}
		}
		require.Equal(t, []string{"67108864", "1.500000s", "50"}, limits(b), name)
		require.Equal(t, []string{"1073741824", "1.500000s", "100"}, limits(a), name)
		require.NoError(t, d.Stop(bounded(t)))
	}
}
