package node

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// ranOnce waits for the program to start, and checks that it has started once. The program writes
// one line at each start.
func (r *loneRobot) ranOnce() {
	r.t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); r.ran() == ""; <-tick.C {
		require.True(r.t, time.Now().Before(end), "the program did not start")
	}
	require.Equal(r.t, "1.0.0\n", r.ran())
}

// The committed release starts before anything else is opened, and keeps running if that fails.
func TestTheProgramRunsWhateverElseIsBroken(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(t *testing.T, r *loneRobot)
		fails error // the error of New; nil if the node tolerates the damage
	}{
		"a port is taken": {func(t *testing.T, r *loneRobot) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			t.Cleanup(func() { l.Close() })
			r.cfg.Control = l.Addr().String()
		}, ErrPortTaken},
		"nobody knows who it is": {func(t *testing.T, r *loneRobot) {
			require.NoError(t, os.WriteFile(filepath.Join(r.cfg.Dir, "membership"), []byte("rotten"), 0o600))
		}, statedir.ErrDamaged},
		"it belongs to no swarm": {func(t *testing.T, r *loneRobot) {
			require.NoError(t, os.Remove(filepath.Join(r.cfg.Dir, "membership")))
		}, statedir.ErrNotJoined},
		"the history is a folder": {func(t *testing.T, r *loneRobot) {
			require.NoError(t, os.Mkdir(filepath.Join(r.cfg.Dir, "history"), 0o700))
		}, nil},
		"documents are folders": {func(t *testing.T, r *loneRobot) {
			for _, name := range []string{"trust", "trust-base", "roster", "genesis", "orders", "alarm", "boots", "peers", "ports"} {
				require.NoError(t, os.Mkdir(filepath.Join(r.cfg.Dir, name), 0o700))
			}
		}, nil},
		"the record is gone": {func(t *testing.T, r *loneRobot) {
			require.NoError(t, os.RemoveAll(filepath.Join(r.cfg.Dir, "state")))
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newLoneRobot(t)
			r.cfg.AtOnce = true
			require.NoError(t, r.disk.Save(r.rec))
			require.NoError(t, r.cfg.Components[0].Installer.Commit(t.Context(), install.Payload{Slot: r.rec.Committed, Release: r.rec.Slots[0].Release, Run: []string{"run"}}))
			c.spoil(t, r)
			n, err := New(r.cfg)
			if c.fails != nil {
				require.ErrorIs(t, err, c.fails)
			} else {
				require.NoError(t, err)
				defer func() { require.NoError(t, n.Close()) }()
			}
			r.ranOnce()
			if c.fails != nil { // a second attempt finds the running program
				_, err := New(r.cfg)
				require.ErrorIs(t, err, c.fails)
				r.ranOnce()
			}
		})
	}
}

// StartPrograms starts the program even if New rejects the configuration.
func TestStartProgramsWorksWithAnInvalidConfig(t *testing.T) {
	r := newLoneRobot(t)
	require.NoError(t, r.disk.Save(r.rec))
	cfg := Config{Dir: r.cfg.Dir, Components: r.cfg.Components, Profile: "nonsense"}
	_, err := New(cfg)
	require.ErrorIs(t, err, ErrConfig)
	require.NoError(t, StartPrograms(cfg))
	r.ranOnce()
	require.NoError(t, StartPrograms(cfg))
	r.ranOnce()
}
