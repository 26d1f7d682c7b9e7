package installtest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
)

func TestPowerOffEndsAStartInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(t.TempDir(), func(manifest.Ref) Behaviour { return Behaviour{StartTakes: time.Second} })
		started := make(chan error)
		go func() { started <- d.Start(t.Context(), install.Payload{}) }()
		synctest.Wait()
		d.PowerOff()
		require.Error(t, <-started)
		_, running := d.Running()
		require.False(t, running)
	})
}
