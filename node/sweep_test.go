package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// below lists what is in a folder, with the folders in it.
func below(t *testing.T, dir string) (out []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if rel, _ := filepath.Rel(dir, path); rel != "." {
			out = append(out, rel)
		}
		return err
	}))
	return out
}

// A power cut leaves files half written anywhere. The next start removes them, and nothing
// that the application or a person put there.
func TestANodeSweepsWhatAPowerCutLeft(t *testing.T) {
	n := &Node{dir: statedir.Dir(t.TempDir()), log: slog.New(slog.DiscardHandler)}
	n.sweep() // of a machine that has just been made
	stays := []string{"orders", "docs/plan/ab", "state/app/record", "state/app/record.tmp", "slots/app/data/.map.17", ".bashrc", "invites/1.json"}
	goes := []string{".orders.17", ".peers.4294967295", "docs/plan/.ab.18446744073709551615", "state/app/.journal-a.3", "images/.ab.journal.5", "raft/.probe.9", "invites/.1.json.4", "slots/app/.gate.4"}
	for _, name := range append(goes, stays...) {
		require.NoError(t, os.MkdirAll(filepath.Dir(n.dir.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(n.dir.Path(name), nil, 0o600))
	}
	n.sweep()
	for _, name := range goes {
		require.NoFileExists(t, n.dir.Path(name))
	}
	for _, name := range stays {
		require.FileExists(t, n.dir.Path(name))
	}
}

// A voter keeps its log of this generation and of the one before.
func TestSeatsOfPastGenerationsAreRemoved(t *testing.T) {
	n := &Node{dir: statedir.Dir(t.TempDir()), log: slog.New(slog.DiscardHandler)}
	w, err := n.newVoter()
	require.NoError(t, err)
	in := func(g uint32) *verified.View {
		return &verified.View{Genesis: &order.Genesis{Order: order.Order{Generation: g}}}
	}
	w.unseat(&verified.View{})
	w.unseat(in(1))
	for g := uint32(1); g <= 12; g++ {
		require.NoError(t, os.MkdirAll(filepath.Join(w.dirOf(in(g)), "snapshots"), 0o700))
		require.NoError(t, os.Mkdir(w.dirOf(in(g))+damagedSeat, 0o700))
	}
	require.NoError(t, os.Mkdir(n.dir.Path("raft", "gone"), 0o700))
	w.unseat(in(11))
	require.Equal(t, []string{"g10", "g10/snapshots", "g10.damaged", "g11", "g11/snapshots", "g11.damaged", "g12", "g12/snapshots", "g12.damaged", "gone"}, below(t, n.dir.Path("raft")))

	back := in(11) // of another key than the one before
	back.GenesisRef[0] = 1
	w.unseat(back)
	require.Equal(t, []string{"g10", "g10/snapshots", "g10.damaged", "gone"}, below(t, n.dir.Path("raft")))
}
