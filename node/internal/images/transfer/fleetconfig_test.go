package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestFleetConfigNeedsAReadyNodeWithTrustMetadata(t *testing.T) {
	for name, c := range map[string]*cluster.State{"not ready": clustertest.State(t, &verified.View{}), "no trust metadata": clustertest.Mixed(t)} {
		_, err := New(Config{Cluster: c}).FleetConfig(t.Context(), "1")
		require.ErrorIs(t, err, nodeerr.ErrNotReady, name)
	}
}
