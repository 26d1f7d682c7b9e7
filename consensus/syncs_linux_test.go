package consensus

import (
	"path/filepath"
	"testing"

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
