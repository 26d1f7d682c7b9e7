package inventory

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

func TestOnlyDataThatADownloadReplacesCountsAsFreeSpace(t *testing.T) {
	disk, _ := durabletest.Disk(t, "4m")
	r, s := newRig(t, disk, moreThanAnyDisk), newSample(t, "1", noise(1))
	reclaimed := func(image manifest.Digest) int64 {
		free, _, err := store.Disk(disk)
		require.NoError(t, err)
		return spaceError(t, r.slots.CheckSpace(update.B, image, 1)).Free - free
	}
	packed, other := manifest.Digest{1}, manifest.Digest{2}
	pack, err := r.slots.OpenPack(s.m, packed)
	require.NoError(t, err)
	s.fill(t, pack, 0)
	r.install(update.A, s)
	require.Zero(t, reclaimed(packed))
	require.Equal(t, s.m.Bytes(), reclaimed(other))

	require.NoError(t, r.slots.DropPack(packed))
	require.Same(t, pack, r.slots.PackFor(packed))
	require.NoError(t, r.slots.DropPack(other))
	require.NoDirExists(t, pack.Dir())
	img, err := r.slots.Open(update.B, s.m)
	require.NoError(t, err)
	s.fill(t, img, 1)
	require.Zero(t, reclaimed(s.digest))
	require.Positive(t, reclaimed(other))
}

func TestCacheRefusesAnImageWithoutInodes(t *testing.T) {
	disk, _ := durabletest.Disk(t, "4m,nr_inodes=40")
	r, m := newRig(t, disk, 0), &manifest.Manifest{Format: 1, PieceBytes: 128 << 10}
	for i := range 40 {
		name := fmt.Sprintf("%02d", i)
		m.Entries = append(m.Entries, manifest.Entry{Path: name, Kind: manifest.File, Mode: 0o644, Bytes: 2})
		m.Chunks = append(m.Chunks, manifest.Chunk{Digest: manifest.Sum([]byte(name)), Bytes: 2})
	}
	_, err := r.OpenIncoming(m, m.Digest())
	require.ErrorAs(t, err, new(*localfs.InodeError))
	require.ErrorAs(t, r.add(store.NewMem(m)), new(*localfs.InodeError))
	require.Zero(t, localfs.CountFiles(r.dir))
}
