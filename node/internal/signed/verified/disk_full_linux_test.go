package verified

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// On a full disk, a robot still stores the newest order, a halt token and its update record.
// Documents that other members also have may not use the reserved space.
func TestFullDiskStillStoresOrderFreezeAndRecord(t *testing.T) {
	const reserveBytes = 1 << 20
	dir, fill := durabletest.Disk(t, "8m")
	k, operator, reopen := openTestKeeperAt(t, dir)
	h := begin(k.View(), operator, 1, "start")
	take := func(index uint64) error {
		return k.Apply(&join.MetaReply{Order: EncodeProofs(h.Certify(index, 3, nil))}, true)
	}
	require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode()}, true))
	require.NoError(t, take(1))
	record := recordfile.New(filepath.Join(dir, "record"), "app")

	fill()
	require.ErrorIs(t, take(2), syscall.ENOSPC, "nothing is held back for it")
	require.NoError(t, os.Remove(filepath.Join(dir, "filler")))
	r, err := durable.Keep(dir, reserveBytes)
	require.NoError(t, err)
	defer r.Close()
	require.NoError(t, r.Refill())
	fill()

	_, err = k.docs.Put(join.ManifestDocument, make([]byte, 20<<10))
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Equal(t, int64(reserveBytes), r.Left())
	for i := range 4 {
		fill()
		require.NoError(t, take(uint64(3+i)))
		fill()
		require.NoError(t, record.Save(update.Baseline("app", update.A, update.SlotRecord{})), i)
	}
	fill()
	token := halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: 4, Halted: true, Reason: "fire"}
	require.NoError(t, k.Apply(&join.MetaReply{Halt: token.Seal().Sign(operator).Encode()}, true))
	require.Greater(t, r.Left(), int64(0))
	require.Less(t, r.Left(), int64(reserveBytes))

	again := reopen()
	require.Equal(t, uint64(6), again.View().Pointer().Index)
	require.True(t, again.View().Halted)
	require.Equal(t, uint64(4), again.halt.Counter())
	rec, err := record.Load()
	require.NoError(t, err)
	require.True(t, rec.HasCommitted)
}
