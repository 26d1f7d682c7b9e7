package voter

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A node runs a replica under its server ID in the electorate, or under the ID of its invitation.
func TestServerIDComesFromElectorateOrInvitation(t *testing.T) {
	me := order.Voter{Member: 3, Key: envelope.KeyOf(clustertest.Key(3)), Server: "me"}
	other := order.Voter{Member: 1, Key: envelope.KeyOf(clustertest.Key(1)), Server: "other"}
	view := func(version uint32, voters ...order.Voter) *verified.View {
		return &verified.View{Key: me.Key, Genesis: &order.Genesis{Order: order.Order{Generation: 2}}, Electorate: &order.Electorate{Version: version, Voters: voters}}
	}
	soon := time.Now().Add(time.Hour)
	for _, c := range []struct {
		name          string
		v             *verified.View
		invited, lost invitation
		want          string
	}{
		{"before the first generation", &verified.View{}, invitation{2, 2, "me-v2", soon}, invitation{}, ""},
		{"no seat", view(1, other), invitation{}, invitation{}, ""},
		{"its own", view(1, me, other), invitation{}, invitation{}, "me"},
		{"invited", view(1, other), invitation{2, 2, "me-v2", soon}, invitation{}, "me-v2"},
		{"invited and not called for", view(1, other), invitation{2, 2, "me-v2", time.Now()}, invitation{}, ""},
		{"invited in another generation", view(1, other), invitation{1, 2, "me-v2", soon}, invitation{}, ""},
		{"others got the seat", view(2, other), invitation{2, 2, "me-v2", soon}, invitation{}, ""},
		{"its log is gone", view(1, me, other), invitation{}, invitation{generation: 2, server: "me"}, ""},
		{"its log is gone, and it is asked again", view(1, me, other), invitation{2, 2, "me-v2", soon}, invitation{generation: 2, server: "me"}, "me-v2"},
		{"seated anew", view(2, order.Voter{Member: 3, Key: me.Key, Server: "me-v2"}), invitation{2, 2, "me-v2", time.Now()}, invitation{generation: 2, server: "me"}, "me-v2"},
		{"the log of an earlier generation is gone", view(1, me), invitation{}, invitation{generation: 1, server: "me"}, "me"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &Voter{}
			w.seating.invited, w.seating.lost = c.invited, c.lost
			got, until := w.serverID(c.v)
			require.Equal(t, c.want, got)
			require.Equal(t, c.name == "invited" || c.name == "its log is gone, and it is asked again", !until.IsZero())
		})
	}
}

// listTree lists the contents of dir recursively.
func listTree(t *testing.T, dir string) (out []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if rel, _ := filepath.Rel(dir, path); rel != "." {
			out = append(out, rel)
		}
		return err
	}))
	return out
}

// A voter keeps the logs of the current and the previous generation.
func TestSeatsOfPastGenerationsAreRemoved(t *testing.T) {
	w := newVoter(t)
	in := func(g uint32) *verified.View {
		return &verified.View{Genesis: &order.Genesis{Order: order.Order{Generation: g}}}
	}
	w.RemoveOldLogs(&verified.View{})
	w.RemoveOldLogs(in(1))
	for g := uint32(1); g <= 12; g++ {
		require.NoError(t, os.MkdirAll(filepath.Join(w.LogDir(in(g)), "snapshots"), 0o700))
		require.NoError(t, os.Mkdir(w.LogDir(in(g))+damagedSuffix, 0o700))
	}
	require.NoError(t, os.Mkdir(w.Cluster.Dir.Path("raft", "gone"), 0o700))
	w.RemoveOldLogs(in(11))
	require.Equal(t, []string{"g10", "g10/snapshots", "g10.damaged", "g11", "g11/snapshots", "g11.damaged", "g12", "g12/snapshots", "g12.damaged", "gone"}, listTree(t, w.Cluster.Dir.Path("raft")))

	back := in(11) // the same generation number, signed by another key
	back.GenesisRef[0] = 1
	w.RemoveOldLogs(back)
	require.Equal(t, []string{"g10", "g10/snapshots", "g10.damaged", "gone"}, listTree(t, w.Cluster.Dir.Path("raft")))
}

func TestOnlyANodeFromAnEarlierGenerationIsKnownNotToHaveVoted(t *testing.T) {
	w := newVoter(t)
	in := func(g uint32) *verified.View {
		return &verified.View{Genesis: &order.Genesis{Order: order.Order{Generation: g}}}
	}
	require.False(t, w.entersGeneration(in(2)), "the node may have lost its state")
	w.RemoveOldLogs(in(1))
	require.True(t, w.entersGeneration(in(2)))
	for _, dir := range []string{w.LogDir(in(2)), w.LogDir(in(2)) + damagedSuffix} {
		require.NoError(t, os.MkdirAll(dir, 0o700))
		require.False(t, w.entersGeneration(in(2)), "%s shows that it has run a replica", dir)
		require.NoError(t, os.Remove(dir))
	}
	w.RemoveOldLogs(in(2))
	require.False(t, w.entersGeneration(in(2)), "from now on, a missing log is lost")
}

// A directory that is repeatedly unreadable is renamed, and the log then counts as lost. A single
// failure, or a failure for another reason, does not have that effect.
func TestRepeatedlyUnreadableLogCountsAsLost(t *testing.T) {
	w := newVoter(t)
	v := &verified.View{Genesis: &order.Genesis{Order: order.Order{Generation: 1}}, Proven: order.Proven{Certificate: &order.Certificate{}}}
	require.NoError(t, os.MkdirAll(w.LogDir(v), 0o700))
	there := func() bool { _, err := os.Stat(w.LogDir(v)); return err == nil }
	for range maxDamaged - 1 {
		require.False(t, w.recordReplicaFailure(v, "me", consensus.ErrDamaged, 0))
	}
	require.False(t, w.recordReplicaFailure(v, "me", errors.New("something else"), 0))
	for range maxDamaged - 1 {
		require.False(t, w.recordReplicaFailure(v, "me", consensus.ErrDiverged, 0))
	}
	require.False(t, w.recordReplicaFailure(v, "me", consensus.ErrDamaged, time.Hour), "it ran for long")
	require.True(t, there())
	v.Proven.Certificate = nil
	for range maxDamaged {
		require.False(t, w.recordReplicaFailure(v, "me", consensus.ErrDamaged, 0))
	}
	require.True(t, there(), "nothing would tell it from a first start")
	v.Proven.Certificate = &order.Certificate{}
	for range maxDamaged {
		require.False(t, w.recordReplicaFailure(v, "me", consensus.ErrDamaged, 0))
	}
	require.False(t, there())
	require.DirExists(t, w.LogDir(v)+".damaged")
	require.True(t, w.recordReplicaFailure(v, "me", consensus.ErrLost, 0))
	require.Equal(t, "me", w.seating.lost.server)
}

// Repeated renewal requests pause a voter for at most half of the time.
func TestRenewalPausesAVoterAtMostHalfTheTime(t *testing.T) {
	w, now, paused := &Renewal{}, time.Now(), 0
	for range 1000 {
		now = now.Add(time.Second)
		if w.pause(now, 30*time.Second); now.Sub(w.paused) < 30*time.Second {
			paused++
		}
	}
	require.InDelta(t, 500, paused, 30)
	w.resume()
	require.True(t, w.pause(now, 30*time.Second), "nobody was told yes")
}

// An operator who abandons a re-bootstrap must not stop the swarm.
func TestARenewalPauseEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Renewal
		require.True(t, w.Promise(1, clustertest.Person, time.Now()))
		require.True(t, w.pause(time.Now(), time.Minute))
		require.True(t, w.isPaused(1, time.Minute))
		require.False(t, w.isPaused(2, time.Minute))
		time.Sleep(time.Minute)
		require.False(t, w.isPaused(1, time.Minute))
	})
}

func TestWhenANodeIsReadyForASeat(t *testing.T) {
	for name, change := range map[string]func(*Voter, *verified.View){
		"ready":            func(*Voter, *verified.View) {},
		"other generation": func(_ *Voter, v *verified.View) { v.Genesis.Order.Generation++ },
		"not a member":     func(_ *Voter, v *verified.View) { v.Key = clustertest.Stranger },
		"may not vote":     func(_ *Voter, v *verified.View) { v.Me().NoVote = true },
		"conflict":         func(_ *Voter, v *verified.View) { v.Alarm = "two states" },
		"shutting down":    func(vt *Voter, _ *verified.View) { vt.Cluster.Leaving.Store(true) },
	} {
		vt, v := newVoter(t), *clustertest.Mixed(t).View()
		generation := v.Generation()
		change(vt, &v)
		require.Equal(t, name == "ready", vt.seatStatus(&v, generation).Ready, name)
	}
}
