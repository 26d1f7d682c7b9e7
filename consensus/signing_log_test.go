package consensus

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

func statement(index uint64, what string) order.Statement {
	return order.Statement{Swarm: "test", Generation: 1, Index: index, Order: manifest.Sum([]byte(what))}
}

var signingGenesis = manifest.Sum([]byte("genesis"))

// openTestSigningLog opens the signing log in dir. last is the last index of the Raft log.
func openTestSigningLog(t *testing.T, dir string, last uint64) *signingLog {
	v, err := openSigningLog(filepath.Join(dir, signingLogFile), signingGenesis)
	require.NoError(t, err)
	require.NoError(t, v.raiseFloor(last))
	t.Cleanup(func() { require.NoError(t, v.close()) })
	return v
}

func TestSignaturesAreRecorded(t *testing.T) {
	dir := t.TempDir()
	v := openTestSigningLog(t, dir, 0)
	require.NoError(t, v.record(statement(3, "a")))
	require.NoError(t, v.record(statement(5, "b")))
	for range 2 {
		require.NoError(t, v.record(statement(5, "b")), "the same again")
		require.NoError(t, v.record(statement(3, "a")))
		require.ErrorIs(t, v.record(statement(5, "other")), ErrVow)
		require.ErrorIs(t, v.record(statement(4, "between")), ErrVow)
		require.NoError(t, v.close())
		v = openTestSigningLog(t, dir, 100) // an intact file gets no floor
	}
	require.NoError(t, v.record(statement(6, "c")))
}

func TestSigningLogOfAnotherGenesis(t *testing.T) {
	dir := t.TempDir()
	openTestSigningLog(t, dir, 0)
	_, err := openSigningLog(filepath.Join(dir, signingLogFile), manifest.Sum([]byte("other")))
	require.ErrorIs(t, err, ErrOther)
}

// The robot crashes after the record is written but before the signature is sent. After the restart
// it may sign that statement, and no other.
func TestRecordThenCrash(t *testing.T) {
	dir := t.TempDir()
	v := openTestSigningLog(t, dir, 0)
	require.NoError(t, v.record(statement(9, "a")))
	again := openTestSigningLog(t, dir, 9) // v was never closed
	require.NoError(t, again.record(statement(9, "a")))
	require.ErrorIs(t, again.record(statement(9, "b")), ErrVow)
}

func TestTornAndFlippedSigningLog(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, signingLogFile)
	v := openTestSigningLog(t, dir, 0)
	for i := uint64(1); i <= 4; i++ {
		require.NoError(t, v.record(statement(i, "a")))
	}
	good, err := os.ReadFile(path)
	require.NoError(t, err)

	for n := len(good) - signingEntryBytes + 1; n < len(good); n++ {
		require.NoError(t, os.WriteFile(path, good[:n], 0o600))
		v := openTestSigningLog(t, dir, 4)
		require.NoError(t, v.record(statement(3, "a")))
		require.NoError(t, v.record(statement(4, "b")), "cut at %d: it was never synced, so never signed", n)
	}
	for i := range good {
		bad := append([]byte(nil), good...)
		bad[i] ^= 1
		require.NoError(t, os.WriteFile(path, bad, 0o600))
		v, err := openSigningLog(path, signingGenesis)
		require.NoError(t, err)
		require.ErrorIs(t, v.record(statement(50, "a")), ErrVow, "damaged and not raised")
		require.NoError(t, v.raiseFloor(20))
		for index := uint64(1); index <= 20; index++ {
			require.ErrorIs(t, v.record(statement(index, "b")), ErrVow, "byte %d index %d", i, index)
		}
		require.NoError(t, v.record(statement(21, "b")))
		require.NoError(t, v.close())
		v = openTestSigningLog(t, dir, 0)
		require.ErrorIs(t, v.record(statement(20, "c")), ErrVow, "also after a restart")
		require.NoError(t, v.close())
	}
	require.NoError(t, os.Remove(path))
	v = openTestSigningLog(t, dir, 30)
	require.ErrorIs(t, v.record(statement(30, "b")), ErrVow, "a file that is gone")
	require.NoError(t, v.record(statement(31, "b")))
}

func TestSigningLogStaysSmall(t *testing.T) {
	dir := t.TempDir()
	v := openTestSigningLog(t, dir, 0)
	for i := uint64(1); i <= maxSignedEntries+10; i++ {
		v.entries = append(v.entries, signedEntry{index: i, statement: manifest.Sum([]byte{1})})
		v.highest = i
	}
	require.NoError(t, v.record(statement(9999, "a")))
	require.Len(t, v.entries, keptSignedEntries+1)
	info, err := os.Stat(filepath.Join(dir, signingLogFile))
	require.NoError(t, err)
	require.EqualValues(t, signingHeadBytes+(keptSignedEntries+1)*signingEntryBytes, info.Size())
	require.ErrorIs(t, v.record(statement(7, "a")), ErrVow)
}

func FuzzVows(f *testing.F) {
	head := seal(append([]byte(signingMagic), signingGenesis[:]...))
	f.Add(append(head, signedEntry{index: 1}.encode()...))
	f.Add(head[:10])
	f.Fuzz(func(t *testing.T, data []byte) {
		v := &signingLog{genesis: signingGenesis}
		if v.parse(data) != nil {
			return
		}
		require.LessOrEqual(t, v.size, int64(len(data)))
		for i := 1; i < len(v.entries); i++ {
			require.Less(t, v.entries[i-1].index, v.entries[i].index)
		}
	})
}
