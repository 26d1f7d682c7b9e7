package install

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/update"
)

// Each completed step of a driver or a gate survives an immediate power cut.
func TestCompletedStepsSurviveAPowerCut(t *testing.T) {
	dir, cut := durabletest.Battery(t)
	found := func() (*DirSlot, Found) {
		d := robot{t: t, root: cut()}.driver()
		f, err := d.Find(bounded(t))
		require.NoError(t, err)
		return d, f
	}
	r := robot{t: t, root: dir}
	d := r.driver()
	require.NoError(t, d.Switch(update.A))
	require.NoError(t, d.Switch(update.B))
	_, f := found()
	require.Equal(t, Found{Linked: true, Link: update.B}, f)

	require.NoError(t, d.Commit(bounded(t), r.write(update.B, ready)))
	after, f := found()
	require.Equal(t, Found{Linked: true, Link: update.B, Marked: true, Mark: update.B}, f)
	require.Equal(t, []string{"run", "arg"}, after.withCommitted(Payload{Slot: update.B}).Run)

	gate, err := NewGate(GateHold, filepath.Join(dir, "gate"))
	require.NoError(t, err)
	require.NoError(t, gate.Hold("pilot", time.Hour, "airborne"))
	gate, err = NewGate(GateHold, filepath.Join(cut(), "gate"))
	require.NoError(t, err)
	require.Equal(t, "held by pilot: airborne", gate.State().Reason)
}
