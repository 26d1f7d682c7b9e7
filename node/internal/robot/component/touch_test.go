package component

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/update"
)

func TestChangedFilesLookNewAfterASwitch(t *testing.T) {
	for _, back := range []bool{false, true} {
		r, n := newLone(t)
		a := downloaded(t, r, n, "zones", []byte("closed"))
		require.NoError(t, r.images.At(update.A).Seal(t.Context()))
		file, long := filepath.Join(r.cfg.Installer.SlotDir(update.A), "zones"), time.Unix(1e9, 0)
		require.NoError(t, os.Chtimes(file, long, long))
		r.activate(t.Context(), update.Switch{To: update.A, Content: a.Content, Back: back})
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.True(t, info.ModTime().After(long))
	}
}
