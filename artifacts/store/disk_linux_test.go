package store

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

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

// A file system that is mounted inside a slot is not emptied, and the error tells the user to
// unmount it.
func TestAMountInASlotIsNotEmptied(t *testing.T) {
	disk, _ := durabletest.Disk(t, "1m")
	thesis := filepath.Join(disk, "thesis")
	require.NoError(t, os.WriteFile(thesis, nil, 0o600))
	s := newSlot(t)
	at := filepath.Join(s.dir, "usb")
	require.NoError(t, os.MkdirAll(at, 0o755))
	require.NoError(t, syscall.Mount(disk, at, "", syscall.MS_BIND, ""))
	err := Remove(s.dir)
	require.NoError(t, syscall.Unmount(at, 0))
	require.ErrorContains(t, err, "unmount it")
	require.FileExists(t, thesis)
}
