package install

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/update"
)

func TestEachStepIsSynced(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	require.Equal(t, []string{"."}, durabletest.Syncs(t, d.dir, func() error { return d.Switch(update.B) }))

	p, ctx := r.write(update.B, ready), bounded(t)
	record := d.committedPath(update.B)
	require.Contains(t, durabletest.Syncs(t, filepath.Dir(record), func() error { return d.Commit(ctx, p) }), filepath.Base(record))

	gate, err := NewGate(GateHold, filepath.Join(r.root, "gate"))
	require.NoError(t, err)
	require.Equal(t, []string{"gate", "."}, durabletest.Syncs(t, r.root, func() error { return gate.Hold("pilot", time.Hour, "airborne") }))
}

func TestTheBackupOfTheDataIsSynced(t *testing.T) {
	d := robot{t: t, root: t.TempDir()}.driver()
	require.NoError(t, os.MkdirAll(d.cfg.Data, 0o755))
	dir := filepath.Dir(d.cfg.Data)
	synced := durabletest.Syncs(t, dir, func() error { return d.backups.Save(t.Context(), update.A) })
	require.Len(t, synced, 5, "the record and its directory, before and after the copy")
	require.Contains(t, synced[2], "data.of-a-")
	require.NoError(t, d.restoreData(t.Context(), update.B))
	synced = durabletest.Syncs(t, dir, func() error { return d.restoreData(t.Context(), update.A) })
	require.Len(t, synced, 6, "the record and its directory, before and after the renames")
	require.Equal(t, []string{".", "."}, synced[2:4])
}
