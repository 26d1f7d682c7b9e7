package component

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
)

func TestAnExpiredHoldStaysExpiredAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newLone(t)
		path := filepath.Join(t.TempDir(), "gate")
		var err error
		r.cfg.Gate, err = install.NewGate(install.GateHold, path)
		require.NoError(t, err)
		require.NoError(t, r.Gate().Hold("mission", time.Minute, "driving"))
		runFor(t, r, 2*time.Minute)

		restarted, err := install.NewGate(install.GateHold, path)
		require.NoError(t, err)
		require.True(t, restarted.State().Open)
	})
}
