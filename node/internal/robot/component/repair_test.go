package component

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// offlineNode fails each download.
type offlineNode struct{ *loneNode }

func (offlineNode) Fetch(context.Context, *store.Image, func(int)) error { return store.ErrDamaged }

func TestANewSlotIsNotReportedAsDiskDamage(t *testing.T) {
	for _, isNew := range []bool{true, false} {
		r, n := newLone(t)
		r.node.Downloads, n.view, n.manifest = offlineNode{n}, &verified.View{}, storetest.NewSample(1).Manifest
		if dir := r.cfg.Installer.SlotDir(update.A); !isNew {
			require.NoError(t, os.MkdirAll(dir, 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "run"), nil, 0o644))
		}
		r.fails.Store(repairAfterFailures)
		r.repair(t.Context(), update.A, update.SlotRecord{State: update.Whole, Manifest: manifest.Sum(nil)})
		require.Equal(t, isNew, len(n.notes) == 0, n.notes)
	}
}

// A slot that was sealed earlier, such as the target of a rollback, may have been overwritten since.
func TestAnOverwrittenSealedSlotIsNotStaged(t *testing.T) {
	r, n := newLone(t)
	a := downloaded(t, r, n, "run", []byte("right"))
	require.NoError(t, r.images.At(update.A).Seal(t.Context()))
	file := filepath.Join(r.cfg.Installer.SlotDir(update.A), "run")
	require.NoError(t, os.Chmod(file, 0o644))
	require.NoError(t, os.WriteFile(file, []byte("wrong"), 0o644))
	require.NoError(t, os.Chtimes(file, time.Time{}, time.Now().Add(time.Minute)))
	failed, _ := r.stage(t.Context(), a).(update.StageFailed)
	require.True(t, failed.Damaged, failed.Err)
}

// willingVoter permits each switch.
type willingVoter struct{ *loneNode }

func (willingVoter) Arm(context.Context, string, manifest.Ref, bool) error { return nil }

func TestASlotThatChangesAfterStagingIsNotActivated(t *testing.T) {
	r, n := newLone(t)
	r.node.Permits = willingVoter{n}
	require.IsType(t, update.StageDone{}, r.stage(t.Context(), downloaded(t, r, n, "run", []byte("right"))))
	r.staged.at.Add(-int64(recheckAfter))
	require.IsType(t, update.Granted{}, r.arm(t.Context(), update.Arm{Slot: update.A}))

	file := filepath.Join(r.cfg.Installer.SlotDir(update.A), "run")
	require.NoError(t, os.Chmod(file, 0o644))
	require.NoError(t, os.WriteFile(file, []byte("wrong"), 0o644))
	failed, _ := r.arm(t.Context(), update.Arm{Slot: update.A}).(update.StageFailed)
	require.True(t, failed.Damaged)
	require.IsType(t, update.Granted{}, r.arm(t.Context(), update.Arm{Slot: update.A}), "a hook may edit the slot each time")
}
