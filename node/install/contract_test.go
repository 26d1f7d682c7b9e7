package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/update"
)

// A kind is one way to run a payload.
type kind struct {
	robot
	make  func(robot) (Driver, error)
	still bool // the driver runs nothing
}

// A rig is a robot of one kind, with the PIDs of the payloads that have started on it.
type rig struct {
	kind
	last Driver
	pids []int
}

// wheels is a payload that records whether another payload is running when it starts.
const wheels = `cd "$STARLING_CACHE"; for p in [0-9]*; do grep -qs '^State:.[RSD]' "/proc/$p/status" && echo "$p" >two; done; : >$$; cd /; ` +
	`echo "$RATE" >"$STARLING_DATA/rate"; ` + ready

// rig returns a robot that runs its first release from slot a.
func (k kind) rig(t *testing.T) *rig {
	k.t, k.root = t, t.TempDir()
	r := &rig{kind: k}
	require.NoError(t, errors.Join(os.MkdirAll(r.path("data"), 0o755), os.MkdirAll(r.path("cache"), 0o755)))
	d, _ := r.find()
	t.Cleanup(func() {
		require.NoError(t, r.last.Stop(context.Background()))
		require.False(t, slices.ContainsFunc(r.pids, running), "something runs after the stop")
		require.NoFileExists(t, r.path("cache/two"), "two programs have commanded the same wheels")
	})
	p := r.write(update.A, wheels)
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.started()
	require.NoError(t, d.Commit(bounded(t), p))
	return r
}

func (r *rig) path(name string) string { return filepath.Join(r.root, "app", name) }

func (r *rig) read(name string) string {
	data, err := os.ReadFile(r.path(name))
	require.NoError(r.t, err)
	return string(data)
}

// open creates a new driver, as a restarted daemon does.
func (r *rig) open() Driver {
	var err error
	r.last, err = r.make(r.robot)
	require.NoError(r.t, err)
	return r.last
}

func (r *rig) find() (Driver, Found) {
	f, err := r.open().Find(bounded(r.t))
	require.NoError(r.t, err)
	return r.last, f
}

func (r *rig) started() {
	if !r.still {
		r.pids = append(r.pids, r.up())
	}
}

// kill ends the payload as a power cut does, and waits until the driver notices.
func (r *rig) kill() {
	if r.still {
		return
	}
	require.NoError(r.t, syscall.Kill(r.pids[len(r.pids)-1], syscall.SIGKILL))
	require.Eventually(r.t, func() bool { _, f := r.find(); return !f.Running }, testTimeout, 50*time.Millisecond)
}

// keepsContract checks the behaviour that node/update relies on. It runs a complete update, and
// then interrupts one before each step. An interruption kills either the daemon alone or the
// payload too. With -short, good updates get only the first kind and bad updates only the second.
func (k kind) keepsContract(t *testing.T) {
	run := func(name string, f func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			if k.service == nil { // units share a target
				t.Parallel()
			}
			f(t)
		})
	}
	run("life", k.lives)
	for _, healthy := range []bool{true, false} {
		whole := &life{rig: k.rig(t), now: time.Now(), left: -1}
		whole.survives(healthy)
		for left, step := range whole.steps {
			for _, power := range []bool{false, true} {
				if left > 0 && step == whole.steps[left-1] || testing.Short() && power == healthy {
					continue
				}
				run(fmt.Sprintf("well=%v,power=%v,before %s", healthy, power, step), func(t *testing.T) {
					l := &life{rig: k.rig(t), now: time.Now(), left: left, power: power}
					l.survives(healthy)
					require.Negative(t, l.left, "it was not cut")
				})
			}
		}
	}
}

// lives checks that a driver declares its capabilities, applies a release's settings, adopts its
// payload and reports its exit.
func (k kind) lives(t *testing.T) {
	r := k.rig(t)
	d, f := r.find()
	require.Equal(t, Found{Linked: true, Marked: true, Running: true}, f)
	require.Empty(t, d.Capabilities().Missing([]string{"atomic", "ab", "revert", "no-reboot", manifest.SettingsRequirement, manifest.StopSignalRequirement}))
	require.Positive(t, d.Capabilities().SpaceFactor)
	defer r.run(d)()

	p := r.write(update.B, wheels)
	r.writeSettings(update.B, manifest.Settings{
		Env:    map[string]string{"RATE": "7 for $STARLING_COMPONENT"},
		Probes: []manifest.Probe{{Name: "fix", Exec: []string{"sh", "-c", `echo "none at $RATE" >&2; exit 1`}}},
	})
	for range 2 {
		require.NoError(t, d.Install(bounded(t), p))
	}
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.started()
	require.Equal(t, "7 for app\n", r.read("data/rate"))
	require.ErrorContains(t, d.(Watching).Watches()[0].Prober.Probe(bounded(t)), "none at 7 for app")

	if !k.still {
		require.NoError(t, syscall.Kill(r.pids[1], syscall.SIGKILL))
		next(t, d.Exited())
	}
	require.NoError(t, d.Activate(bounded(t), Payload{Slot: update.A, Run: p.Run, Release: p.Release}, true))
	r.started()
	require.Equal(t, "\n", r.read("data/rate"), "settings go back with their release")
	require.False(t, slices.ContainsFunc(d.(Watching).Watches(), func(w Watch) bool { return w.Name == "fix" }))
}

// survives runs a good or a bad update through an interruption. The payload must keep running, or
// the next daemon must start the right one. The data must match the release that runs in the end.
func (l *life) survives(healthy bool) {
	t, old := l.t, manifest.Sum([]byte("v1"))
	l.file = recordfile.New(filepath.Join(l.root, "app.record"), "app")
	require.NoError(t, l.file.Save(update.Baseline("app", update.A, update.SlotRecord{
		Release: manifest.Ref{Version: "1.0.0", Counter: 1, Digest: old}, Manifest: old, Run: []string{"run"},
	})))
	l.live(healthy)
	d, f := l.find()
	want := map[bool]update.Slot{true: update.B, false: update.A}[healthy]
	require.Equal(t, Found{Linked: true, Link: want, Marked: true, Mark: want, Running: true, Slot: want}, f, "%s", l.u.Status())
	db := l.read("data/db")
	require.Contains(t, db, "1.2.3\n")
	require.Equal(t, healthy, strings.HasSuffix(db, "2.0.0\n"), db)
	if _, restores := d.(*DirSlot); restores && !healthy {
		require.NotContains(t, db, "2.0.0", "a release that is taken back leaves nothing in the data")
	}
}
