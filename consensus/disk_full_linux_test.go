package consensus

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
)

// A voter with a full disk keeps voting by using the disk reserve. It still writes its log, its
// signing log and its certificates.
func TestVoterKeepsVotingOnAFullDisk(t *testing.T) {
	dir, fill := durabletest.Disk(t, "8m")
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 1)
		s.dir, s.every = dir, 8
		s.found()
		s.certified(s.propose(checkpoint()))
		r, err := durable.Keep(dir, 1<<20)
		require.NoError(t, err)
		defer r.Close()
		require.NoError(t, r.Refill())
		fill()
		var index uint64
		for range 40 {
			index = s.propose(checkpoint())
			s.certified(index)
		}
		require.Less(t, r.Left(), int64(1<<20), "the disk was full")
		require.NoError(t, s.stop(0))
		s.start(0)
		s.certified(index)
	})
}

// A voter that starts on a full disk returns an error, and the robot keeps running.
func TestAVoterStartsOnAFullDisk(t *testing.T) {
	dir, fill := durabletest.Disk(t, "8m")
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 1)
		s.dir = dir
		s.found()
		s.certified(s.propose(checkpoint()))
		require.NoError(t, s.stop(0))
		d := openTestDisk(t, s.seats[0].dir)
		for i := byte(0); d.size%4096 < 4096-60; i++ { // fill the file's last page
			require.NoError(t, d.Set([]byte("x"), []byte{i}))
		}
		require.NoError(t, d.Close())
		fill()
		s.start(0)
		require.ErrorIs(t, s.ends(0), ErrDamaged)
	})
}

// Each of a voter's files can use the reserve by itself.
func TestEveryVoterFileCanUseTheDiskReserve(t *testing.T) {
	dir, fill := durabletest.Disk(t, "8m")
	r, err := durable.Keep(dir, 1<<20)
	require.NoError(t, err)
	defer r.Close()
	require.NoError(t, r.Refill())
	v, err := openSigningLog(filepath.Join(dir, signingLogFile), signingGenesis)
	require.NoError(t, err)
	require.NoError(t, v.raiseFloor(0))
	j, err := openJournal(filepath.Join(dir, logFile))
	require.NoError(t, err)
	fill()
	left := r.Left()
	for i := range uint64(300) {
		require.NoError(t, v.record(statement(i+1, "order")), i)
	}
	require.Less(t, r.Left(), left, "promises")
	require.NoError(t, v.close())
	fill()
	left = r.Left()
	for i := range uint64(100) {
		require.NoError(t, j.write(appendEntry(nil, &raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 100)})))
	}
	require.Less(t, r.Left(), left, "the log")
	require.NoError(t, j.close())
	fill()
	left = r.Left()
	require.NoError(t, durable.WriteVital(filepath.Join(dir, proofFile), make([]byte, 5000), 0o600))
	require.Less(t, r.Left(), left, "certificates")
}
