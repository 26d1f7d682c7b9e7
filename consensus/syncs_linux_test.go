package consensus

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/consensus/order"
)

// A voter that forgets a signature in a power cut could sign another order with the same index.
func TestASignatureIsSyncedBeforeItIsUsed(t *testing.T) {
	dir := t.TempDir()
	log, err := openSigningLog(filepath.Join(dir, signingLogFile), signingGenesis)
	require.NoError(t, err)
	require.Equal(t, []string{signingLogFile, "."}, durabletest.Syncs(t, dir, func() error { return log.raiseFloor(0) }))
	require.Equal(t, []string{signingLogFile}, durabletest.Syncs(t, dir, func() error { return log.record(order.Statement{Index: 1}) }))
	require.NoError(t, log.close())
}

func TestRaftEntriesAndVotesAreSynced(t *testing.T) {
	dir := t.TempDir()
	var j *journal
	require.Equal(t, []string{logFile, "."}, durabletest.Syncs(t, dir, func() (err error) {
		j, err = openJournal(filepath.Join(dir, logFile))
		return err
	}))
	require.Equal(t, []string{logFile}, durabletest.Syncs(t, dir, func() error { return j.write(appendEntry(nil, &raft.Log{Index: 1, Term: 1})) }))
	require.NoError(t, j.file.Close())
}

// Raft compacts the log after a snapshot, so a voter cannot start if a power cut has emptied the snapshot.
func TestTheNamesOfASnapshotsFilesAreSynced(t *testing.T) {
	dir := t.TempDir()
	var s *store
	require.Equal(t, []string{"."}, durabletest.Syncs(t, dir, func() (err error) {
		s, err = openStore(dir, hclog.NewNullLogger(), nil, nil)
		return err
	}))
	var sink raft.SnapshotSink
	synced := durabletest.Syncs(t, dir, func() (err error) {
		sink, err = s.Create(1, 2, 1, raft.Configuration{}, 1, nil)
		return err
	})
	partial := filepath.Join("snapshots", sink.ID()+partialSuffix)
	require.Contains(t, synced, partial)
	require.FileExists(t, filepath.Join(dir, partial, "meta.json"), "Raft has created both files by then")
	require.FileExists(t, filepath.Join(dir, partial, "state.bin"))
	require.NoError(t, sink.Cancel())
}
