package store

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// TestLossOfPower is like TestPowerCut on a real file system. Data must survive once Flush or Seal
// has returned.
func TestLossOfPower(t *testing.T) {
	dir, cut := durabletest.Battery(t)
	sample := storetest.NewSample(4)
	at := func(dir string) slot {
		return slot{dir: filepath.Join(dir, "slot"), journal: filepath.Join(dir, "slot.journal")}
	}
	img := openSlot(t, at(dir), sample.Manifest)
	for n := range 3 { // the first flush syncs the whole file system, later ones a single file
		require.NoError(t, img.WriteChunk(n, sample.Chunk(n)))
		require.NoError(t, img.Flush())
		after := openSlot(t, at(cut()), sample.Manifest)
		require.True(t, after.HasChunk(n))
		storetest.RequireChunks(t, sample, after)
		require.NoError(t, after.Close())
	}
	storetest.Fill(t, sample, img)
	require.NoError(t, img.Seal(t.Context()))
	s := at(cut())
	after := openSlot(t, s, sample.Manifest)
	require.True(t, after.Sealed())
	require.NoError(t, Verify(t.Context(), s.dir, sample.Manifest))
	require.NoError(t, after.Close())
	require.NoError(t, img.Close())
}

func TestAdmissionAtTheLimitOfADisk(t *testing.T) {
	const free, reclaimable, reserve = 768 << 10, 256 << 10, 64 << 10
	dir, _ := durabletest.Disk(t, "1m")
	old := filepath.Join(dir, "old")
	require.NoError(t, os.WriteFile(old, make([]byte, reclaimable), 0o600))
	for limit, gone := range map[int64][]string{free - reserve: nil, free + reclaimable - reserve: {old}} {
		require.NoError(t, AdmitAfter(dir, gone, limit, reserve))
		var short *SpaceError
		require.ErrorAs(t, AdmitAfter(dir, gone, limit+1, reserve), &short)
		require.EqualValues(t, 1, short.Lack())
	}
}

func TestPoolOnAFullDisk(t *testing.T) {
	dir, _ := durabletest.Disk(t, "512k")
	p, s := PoolIn(dir), storetest.NewSample(1)
	all, _ := p.Missing(s.Manifest)
	require.ErrorIs(t, p.Add(t.Context(), s.Manifest, all, func(n int) ([]byte, error) { return s.Chunk(n), nil }), ErrFull)
	for _, c := range s.Manifest.Chunks {
		require.Equal(t, p.Has(c), p.Intact(c))
	}
	require.True(t, p.Has(s.Manifest.Chunks[0]))
}

// A chunk that cannot be read at the moment is neither verified nor damaged. A lease makes each
// attempt to open a file fail with EAGAIN.
func TestTemporaryReadErrorIsReported(t *testing.T) {
	s := storetest.NewSample(1)
	img := openSlot(t, memorySlot(t), s.Manifest)
	defer func() { require.NoError(t, img.Close()) }()
	storetest.Fill(t, s, img)
	require.NoError(t, img.Seal(t.Context()))
	later := time.Now().Add(time.Minute)
	require.NoError(t, os.Chtimes(filepath.Join(img.Dir(), "bin/app"), later, later))
	for _, e := range s.Manifest.Entries {
		if e.Bytes == 0 {
			continue
		}
		f, err := os.Open(filepath.Join(img.Dir(), e.Path))
		require.NoError(t, err)
		defer f.Close()
		if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
			t.Skip("needs file leases: ", err)
		}
	}
	temporary := func(_ any, err error) {
		t.Helper()
		require.ErrorIs(t, err, unix.EAGAIN)
		require.NotErrorIs(t, err, ErrDamaged)
	}
	for n := range s.Manifest.Chunks {
		temporary(img.ReadChunk(n, nil))
		temporary(img.ReadRun(n, n+1, nil))
		temporary(img.findDamaged(t.Context(), []int{n}, true))
	}
	temporary(img.Altered(t.Context()))
	require.True(t, img.Sealed())
}
