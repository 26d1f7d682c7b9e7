package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/update"
)

func spaceError(t *testing.T, err error) *store.SpaceError {
	t.Helper()
	var short *store.SpaceError
	require.ErrorAs(t, err, &short)
	return short
}

func TestImportLeavesTheReserveFree(t *testing.T) {
	r, s := newRig(t, t.TempDir(), moreThanAnyDisk), newSample(t, "1", noise(1))
	need := store.WithHeadroom(s.m.Bytes())
	require.Equal(t, need, spaceError(t, r.add(s)).Need)
	spaceError(t, r.Download(t.Context(), s.m, func(img *store.Image) error { s.fill(t, img, 0); return nil }))
	require.NoFileExists(t, r.chunkFile(s))
	images, unfinished, err := r.List()
	require.NoError(t, err)
	require.Empty(t, images)
	require.Empty(t, unfinished)
	got, err := r.SpaceNeeded(s.file)
	require.NoError(t, err)
	require.Equal(t, need, got)

	require.NoError(t, r.download(s).Commit(t.Context()))
	require.NoError(t, r.add(s), "a stored image needs no disk space")
	got, err = r.SpaceNeeded(s.file)
	require.NoError(t, err)
	require.Zero(t, got)
}

func TestDownloadIntoASlotLeavesTheReserveFree(t *testing.T) {
	r, s, other := newRig(t, t.TempDir(), moreThanAnyDisk), newSample(t, "1", noise(1)), newSample(t, "2", noise(2))
	check := func(s sample) error { return r.slots.CheckSpace(update.B, s.digest, s.m.Bytes()) }
	require.Equal(t, store.WithHeadroom(s.m.Bytes()), spaceError(t, check(s)).Need)

	img, err := r.slots.Open(update.B, s.m)
	require.NoError(t, err)
	s.fill(t, img, 1)
	missing := store.WithHeadroom(int64(s.m.Chunks[0].Bytes))
	require.Equal(t, missing, spaceError(t, check(s)).Need)
	pack, err := r.slots.OpenPack(other.m, s.digest)
	require.NoError(t, err)
	require.Equal(t, missing+store.WithHeadroom(other.m.Bytes()), spaceError(t, r.slots.CheckPackSpace(pack, img)).Need)

	s.fill(t, img, 0)
	require.NoError(t, check(s))
	require.Equal(t, store.WithHeadroom(other.m.Bytes()), spaceError(t, check(other)).Need)
}
