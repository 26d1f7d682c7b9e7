package inventory

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// An image with too many files is refused before it takes the inodes of the running program. The
// files of an earlier attempt are removed.
func TestSlotRefusesAnImageWithoutInodes(t *testing.T) {
	disk, _ := durabletest.Disk(t, "16m,nr_inodes=200")
	cache := New(t.TempDir(), verified.Documents{}, 0, nil, slog.New(slog.DiscardHandler))
	cache.Hold = func(artifacts.Store) func() { return func() {} }
	dir := func(s update.Slot) string { return filepath.Join(disk, s.String()) }
	slots := cache.Slots(dir, t.TempDir())
	t.Cleanup(func() { require.NoError(t, slots.Close()) })
	tree := func(entries int) *manifest.Manifest {
		m := &manifest.Manifest{Format: 1, PieceBytes: 128 << 10}
		for i := range entries {
			m.Entries = append(m.Entries, manifest.Entry{Path: fmt.Sprintf("%03d", i), Kind: manifest.Dir, Mode: 0o755})
		}
		return m
	}

	_, err := slots.Open(update.B, tree(150))
	require.NoError(t, err)
	_, err = slots.Open(update.B, tree(160))
	require.NoError(t, err, "the inodes of the replaced image count as free")

	_, err = slots.Open(update.B, tree(195))
	require.ErrorContains(t, err, "out of inodes: 35 needed")
	require.ErrorContains(t, err, "10 reserved")
	require.Zero(t, localfs.CountFiles(dir(update.B)))
	require.Nil(t, slots.At(update.B))
}
