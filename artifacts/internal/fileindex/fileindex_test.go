package fileindex

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func file(path string, bytes uint64) manifest.Entry {
	return manifest.Entry{Path: path, Kind: manifest.File, Mode: 0o644, Bytes: bytes}
}

// sample has three files of 10 bytes, in chunks of 6.
func sample() Index {
	m := &manifest.Manifest{Entries: []manifest.Entry{file("a", 10), file("b", 10), file("c", 10)}}
	for n := range 5 {
		m.Chunks = append(m.Chunks, manifest.Chunk{Digest: manifest.Digest{byte(n)}, Bytes: 6})
	}
	return Index{Format: format, Manifest: m, Stamps: []Stamp{1, 2, 3}}
}

func TestChunksAreFoundAfterAFileHasGrown(t *testing.T) {
	x := sample()
	u := x.Compare([]manifest.Entry{file("a", 11), file("b", 10), file("c", 10)}, []Stamp{9, 2, 3})
	require.Equal(t, []int{1, 2}, u.Entries.All())
	for offset, want := range map[int64]int64{0: -1, 7: -1, 12: -1, 13: 12, 19: 6, 25: 0, 31: -1} {
		c, after := u.ChunkAt(offset)
		require.Equal(t, want, after, offset)
		if want >= 0 {
			require.Equal(t, x.Manifest.Chunks[(offset-1)/6], c)
		}
	}
}

func TestChunkAcrossARemovedFileHasChanged(t *testing.T) {
	x := sample()
	_, after := x.Compare([]manifest.Entry{file("a", 10), file("c", 10)}, []Stamp{1, 3}).ChunkAt(6)
	require.Negative(t, after)
}

func TestWholeSecondsGiveNoStamp(t *testing.T) {
	require.Zero(t, StampOf(&unix.Stat_t{Ino: 7, Ctim: unix.Timespec{Sec: 100}}))
	x := sample()
	x.Stamps[0] = 0
	require.False(t, x.Compare(x.Manifest.Entries, x.Stamps).Entries.Has(0))
}

func TestDamagedIndexIsIgnored(t *testing.T) {
	path, x := filepath.Join(t.TempDir(), "index"), sample()
	require.NoError(t, x.Save(path))
	require.Equal(t, &x, Load(path))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := range data {
		data[i] ^= 1
		require.NoError(t, os.WriteFile(path, data, 0o600))
		require.Nil(t, Load(path))
		data[i] ^= 1
		require.NoError(t, os.WriteFile(path, data[:i], 0o600))
		require.Nil(t, Load(path))
	}
}
