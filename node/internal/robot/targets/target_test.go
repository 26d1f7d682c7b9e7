package targets

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/update"
)

// A machine whose build is too old for the swarm's feature level keeps its releases, but still
// receives a newer agent.
func TestOutdatedBuildStillReceivesANewerAgent(t *testing.T) {
	n := &Host{Cluster: &cluster.State{MaxLevel: 1}, Selections: func() rollout.Selections { return nil }}
	v := clustertest.View(3, func(o *order.Order) {
		o.Level = 2
		o.Components = []order.Component{{Name: "agent", Active: clustertest.Ref("1.1", 2)}, {Name: "app", Active: clustertest.Ref("1.1", 2)}}
	})
	e, err := n.Assigned(t.Context(), v, "app", manifest.Ref{}, 0)
	require.NoError(t, err)
	require.IsType(t, update.Unwanted{}, e)
	_, err = n.Assigned(t.Context(), v, "agent", manifest.Ref{}, 0)
	require.ErrorContains(t, err, "no trust metadata yet", "it goes on to look for the release")
}
