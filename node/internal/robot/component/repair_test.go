package component

import (
	"context"
	"os"
	"path/filepath"
	"testing"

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
