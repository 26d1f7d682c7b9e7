package remote

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

func TestAnOperatorCannotRollBackToAForbiddenRelease(t *testing.T) {
	release := func(counter uint64) manifest.Ref {
		return manifest.Ref{Version: "1", Counter: counter, Digest: manifest.Sum([]byte{byte(counter)})}
	}
	v := viewWith(t, operatorKey)
	v.Order = &order.Order{Components: []order.Component{{Name: "app", Floor: 2}}, Quarantine: []manifest.Digest{release(3).Digest}}
	require.ErrorContains(t, checkTarget(v, "app", release(1)), "below the security floor")
	require.NoError(t, checkTarget(v, "app", release(2)))
	require.ErrorIs(t, checkTarget(v, "app", release(3)), component.ErrNoPrevious)
}

func TestARollbackFailsIfTheProgramDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRobot(t, "app")
		j := &job{Command: control.Command{Action: control.Rollback, Component: "app"}, program: r.Programs.Components[0], from: clustertest.Ref("2", 2), resumed: true}
		receipt, _ := r.execute(t.Context(), j)
		require.Equal(t, control.Failed, receipt.Outcome, receipt.Text)
		require.Contains(t, receipt.Text, "has not passed its probes")
	})
}
