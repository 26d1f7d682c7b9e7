package consensus

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func openTestDisk(t testing.TB, dir string) *disk {
	d, err := openDisk(dir, quietLog(), func(error) {})
	require.NoError(t, err)
	d.applied, d.restored = func() uint64 { return 0 }, func() uint64 { return 0 }
	return d
}

func entries(from, to uint64) []*raft.Log {
	var out []*raft.Log
	for i := from; i <= to; i++ {
		out = append(out, &raft.Log{Index: i, Term: i / 3, Type: raft.LogCommand, Data: []byte{byte(i), 1, 2}})
	}
	return out
}

// span returns the first and last index, after checking every entry between.
func span(t *testing.T, d *disk) (uint64, uint64) {
	first, err := d.FirstIndex()
	require.NoError(t, err)
	last, err := d.LastIndex()
	require.NoError(t, err)
	for i := first; i != 0 && i <= last; i++ {
		var l raft.Log
		require.NoError(t, d.GetLog(i, &l))
		require.Equal(t, *entries(i, i)[0], l)
	}
	var l raft.Log
	require.ErrorIs(t, d.GetLog(last+1, &l), raft.ErrLogNotFound)
	if first > 0 {
		require.ErrorIs(t, d.GetLog(first-1, &l), raft.ErrLogNotFound)
	}
	return first, last
}

func TestJournalSurvivesReopening(t *testing.T) {
	dir := t.TempDir()
	var d *disk
	for _, step := range []struct {
		name        string
		do          func() error
		first, last uint64
	}{
		{"empty", func() error { return nil }, 0, 0},
		{"three entries", func() error { return d.StoreLogs(entries(1, 3)) }, 1, 3},
		{"more", func() error { return d.StoreLogs(entries(4, 20)) }, 1, 20},
		{"a tail cut", func() error { return d.DeleteRange(15, 20) }, 1, 14},
		{"others instead", func() error { return d.StoreLogs(entries(15, 30)) }, 1, 30},
		{"a head cut", func() error { return d.DeleteRange(1, 9) }, 10, 30},
		{"a head cut again", func() error { return d.DeleteRange(1, 12) }, 13, 30},
		{"nothing to cut", func() error { return d.DeleteRange(1, 5) }, 13, 30},
		{"everything cut", func() error { return d.DeleteRange(13, 30) }, 0, 0},
		{"far ahead, after a snapshot", func() error { return d.StoreLogs(entries(500, 510)) }, 500, 510},
	} {
		d = openTestDisk(t, dir)
		require.NoError(t, step.do(), step.name)
		for range 2 { // at once, and after reopening
			first, last := span(t, d)
			require.Equal(t, [2]uint64{step.first, step.last}, [2]uint64{first, last}, step.name)
			require.NoError(t, d.Close())
			d = openTestDisk(t, dir)
		}
		require.NoError(t, d.Close())
	}
	d = openTestDisk(t, dir)
	require.Error(t, d.StoreLogs(entries(600, 600)), "a gap")
	require.Error(t, d.DeleteRange(503, 505), "the middle")
	require.NoError(t, d.Close())
	require.Error(t, d.StoreLogs(entries(511, 511)), "closed")
}

func TestJournalKeepsTermAndVote(t *testing.T) {
	dir := t.TempDir()
	d := openTestDisk(t, dir)
	_, err := d.GetUint64([]byte("CurrentTerm"))
	require.EqualError(t, err, "not found")
	for term := range uint64(40_000) / 100 {
		require.NoError(t, d.SetUint64([]byte("CurrentTerm"), term))
	}
	require.NoError(t, d.Set([]byte("LastVoteCand"), []byte("robot-3")))
	require.NoError(t, d.StoreLogs(entries(1, 9)))
	require.NoError(t, d.DeleteRange(1, 4)) // rewrites the file
	require.NoError(t, d.Close())
	d = openTestDisk(t, dir)
	term, err := d.GetUint64([]byte("CurrentTerm"))
	require.NoError(t, err)
	require.EqualValues(t, 399, term)
	cand, err := d.Get([]byte("LastVoteCand"))
	require.NoError(t, err)
	require.Equal(t, "robot-3", string(cand))
	_, err = d.GetUint64([]byte("LastVoteCand"))
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, d.Close())
}

// A power failure may leave any prefix of what was being written.
func TestJournalDropsATornEnd(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, logFile)
	d := openTestDisk(t, dir)
	require.NoError(t, d.StoreLogs(entries(1, 5)))
	before, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, d.StoreLogs(entries(6, 6)))
	require.NoError(t, d.Close())
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	for n := len(before); n < len(after); n++ {
		require.NoError(t, os.WriteFile(path, after[:n], 0o600))
		d = openTestDisk(t, dir)
		_, last := span(t, d)
		require.EqualValues(t, 5, last, "cut at %d", n)
		require.NoError(t, d.StoreLogs(entries(6, 7)))
		require.NoError(t, d.Close())
		d = openTestDisk(t, dir)
		_, last = span(t, d)
		require.EqualValues(t, 7, last)
		require.NoError(t, d.Close())
	}
	require.NoError(t, os.WriteFile(path, append(before, make([]byte, 100)...), 0o600))
	d = openTestDisk(t, dir)
	_, last := span(t, d)
	require.EqualValues(t, 5, last, "the file grew before its bytes arrived")
	require.NoError(t, d.Close())
}

func TestJournalNoticesDamage(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, logFile)
	d := openTestDisk(t, dir)
	for i := uint64(1); i < 6; i++ {
		require.NoError(t, d.StoreLogs(entries(i, i)))
	}
	require.NoError(t, d.Close())
	good, err := os.ReadFile(path)
	require.NoError(t, err)
	lastWrite := len(appendEntry(appendMark(nil, 0), entries(5, 5)[0]))
	for i := range len(good) - lastWrite {
		bad := append([]byte(nil), good...)
		bad[i] ^= 0x40
		require.NoError(t, os.WriteFile(path, bad, 0o600))
		_, err := openDisk(dir, quietLog(), nil)
		require.ErrorIs(t, err, ErrDamaged, "byte %d", i)
	}
}

// A power failure may leave any pages of the last write, and the old ones of the rest.
func TestJournalDropsTornPages(t *testing.T) {
	const page = 4096
	dir := t.TempDir()
	path := filepath.Join(dir, logFile)
	d := openTestDisk(t, dir)
	require.NoError(t, d.StoreLogs(entries(1, 5)))
	before, err := os.ReadFile(path)
	require.NoError(t, err)
	var write []*raft.Log
	for i := range uint64(4) {
		write = append(write, &raft.Log{Index: 6 + i, Term: 2, Type: raft.LogCommand, Data: bytes.Repeat([]byte{0xa5}, 6000)})
	}
	require.NoError(t, d.StoreLogs(write))
	require.NoError(t, d.Close())
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	pages := (len(after) + page - 1) / page
	for lost := range 1<<pages - 1 {
		torn := append([]byte(nil), after...)
		for p := range pages {
			if lost>>p&1 == 1 {
				clear(torn[max(p*page, len(before)):max(min((p+1)*page, len(torn)), len(before))])
			}
		}
		require.NoError(t, os.WriteFile(path, torn, 0o600))
		d, err := openDisk(dir, quietLog(), nil)
		require.NoError(t, err, "pages lost: %b", lost)
		last, err := d.LastIndex()
		require.NoError(t, err)
		require.GreaterOrEqual(t, last, uint64(5))
		require.NoError(t, d.StoreLogs([]*raft.Log{{Index: last + 1, Term: 3}}))
		require.NoError(t, d.Close())
		d, err = openDisk(dir, quietLog(), nil)
		require.NoError(t, err)
		again, err := d.LastIndex()
		require.NoError(t, err)
		require.Equal(t, last+1, again)
		require.NoError(t, d.Close())
	}
}

// A journal from an earlier release has no markers, so only its last record can be torn.
func TestJournalOfAnEarlierReleaseIsRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, logFile)
	old := appendStable([]byte(journalMagic), "CurrentTerm", make([]byte, 8))
	for _, l := range entries(1, 5) {
		old = appendEntry(old, l)
	}
	require.NoError(t, os.WriteFile(path, old[:len(old)-3], 0o600))
	d := openTestDisk(t, dir)
	_, last := span(t, d)
	require.EqualValues(t, 4, last)
	require.NoError(t, d.Close())
	old[len(journalMagic)+9]++
	require.NoError(t, os.WriteFile(path, old, 0o600))
	_, err := openDisk(dir, quietLog(), nil)
	require.ErrorIs(t, err, ErrDamaged)
}

// If the directory is unreadable during a rewrite, the existing log stays in place.
func TestJournalSurvivesAFailedRewrite(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("root may read every directory")
	}
	dir := t.TempDir()
	d := openTestDisk(t, dir)
	require.NoError(t, d.StoreLogs(entries(1, 20)))
	require.NoError(t, os.Chmod(dir, 0o300))
	require.Error(t, d.DeleteRange(1, 9))
	require.NoError(t, os.Chmod(dir, 0o700))
	require.NoError(t, d.SetUint64([]byte("CurrentTerm"), 42))
	require.NoError(t, d.StoreLogs(entries(21, 25)))
	require.NoError(t, d.Close())
	d = openTestDisk(t, dir)
	_, last := span(t, d)
	require.EqualValues(t, 25, last)
	term, err := d.GetUint64([]byte("CurrentTerm"))
	require.NoError(t, err)
	require.EqualValues(t, 42, term)
	require.NoError(t, d.Close())
}

func FuzzJournal(f *testing.F) {
	b := []byte(journalMagic)
	b = appendStable(b, "CurrentTerm", make([]byte, 8))
	for _, l := range entries(1, 3) {
		b = appendEntry(b, l)
	}
	f.Add(b)
	f.Add(appendRecord(b, []byte{recordCut, 0, 0, 0, 0, 0, 0, 0, 2}))
	f.Add(append(b, 0, 0, 0, 9))
	f.Fuzz(func(t *testing.T, data []byte) {
		j := &journal{stable: map[string][]byte{}}
		if j.replay(data) != nil {
			return
		}
		require.LessOrEqual(t, j.size, int64(len(data)))
		for i := range j.entries {
			require.Equal(t, j.first+uint64(i), j.entries[i].Index)
		}
	})
}
