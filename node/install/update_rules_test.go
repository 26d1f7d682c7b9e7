package install

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// declare gives the release in a slot its settings.
func (r robot) declare(slot update.Slot, s manifest.Settings) {
	data, err := s.Encode()
	require.NoError(r.t, err)
	require.NoError(r.t, os.WriteFile(filepath.Join(r.root, "app", slot.String(), manifest.SettingsFile), data, 0o644))
}

func TestTheRobotsGraceWinsOverThatOfARelease(t *testing.T) {
	for own, want := range map[time.Duration][2]time.Duration{0: {time.Minute, DefaultGrace}, time.Second: {time.Second, time.Second}} {
		r := robot{t: t, root: t.TempDir()}
		d, err := NewDirSlot(DirSlotConfig{Root: r.root, Component: "app", Settings: manifest.Settings{Grace: own}})
		require.NoError(t, err)
		r.declare(update.A, manifest.Settings{Grace: time.Minute})
		require.Equal(t, want, [2]time.Duration{d.grace(update.A), d.grace(update.B)})
	}
}

func TestAProgramIsKilledAfterItsOwnGrace(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d, err := NewDirSlot(DirSlotConfig{Root: r.root, Component: "app"})
	require.NoError(t, err)
	p := r.write(update.A, `trap 'sleep 2; touch "$STARLING_DATA/parked"; exit' TERM; `+ready)
	r.declare(update.A, manifest.Settings{Grace: 100 * time.Millisecond})
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.up()
	require.NoError(t, d.Stop(bounded(t)))
	require.NoFileExists(t, filepath.Join(r.root, "app", "data", "parked"))
}

func TestAReleaseRequestsTheRestoreOfItsData(t *testing.T) {
	for name, c := range map[string]struct {
		own  *bool
		want string
	}{"by default": {nil, "old\nold\n"}, "unless the robot forbids it": {new(false), "old\nnew\nold\n"}} {
		r := robot{t: t, root: t.TempDir(), own: manifest.Settings{RestoreData: c.own}}
		d := r.driver()
		old, next := r.write(update.A, ready), r.write(update.B, ready)
		old.Release, next.Release = manifest.Ref{Version: "old", Counter: 1}, manifest.Ref{Version: "new", Counter: 2}
		r.declare(update.B, manifest.Settings{RestoreData: new(true)})
		for _, p := range []Payload{old, next} {
			require.NoError(t, d.Install(bounded(t), p))
			require.NoError(t, d.Activate(bounded(t), p, false))
			r.up()
		}
		require.NoError(t, d.Activate(bounded(t), old, true))
		r.up()
		db, err := os.ReadFile(filepath.Join(r.root, "app", "data", "db"))
		require.NoError(t, err)
		require.Equal(t, c.want, string(db), name)
	}
}

func TestOnlyTheProgramsGroupReachesItsSocket(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root to change a directory's group")
	}
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	for _, gid := range []uint32{1234, 0} {
		require.NoError(t, d.shareSocket(gid))
		outer, err := os.Stat(filepath.Dir(d.socketMount()))
		require.NoError(t, err)
		require.EqualValues(t, 0o710, outer.Mode().Perm())
		require.Equal(t, gid, outer.Sys().(*syscall.Stat_t).Gid)
	}
}

// A restart of the node replaces the socket.
func TestAContainerSeesALaterSocket(t *testing.T) {
	needEngine(t)
	for _, r := range []robot{{contained: true}, {composed: true}} {
		r.t, r.root = t, t.TempDir()
		d := r.driver()
		p := r.write(update.A, `echo 0 > "$STARLING_DATA/up"; until [ -e "$STARLING_SOCKET" ]; do sleep 0.05; done; `+ready)
		if r.composed { // only the compose files of current builds get variables and mounts
			file := filepath.Join(d.SlotDir(update.A), "compose.yaml")
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(file, append(text, "x-starling: {format: 1}\n"...), 0o644))
		}
		require.NoError(t, d.Install(bounded(t), p))
		require.NoError(t, d.Activate(bounded(t), p, false))
		require.Zero(t, r.up())
		require.NoError(t, os.WriteFile(d.Socket(), nil, 0o666))
		require.NotZero(t, r.up())
	}
}
