package robotconfig

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestVariablesAreOnlyForPersons(t *testing.T) {
	sv := &Service{}
	sv.Cluster = clustertest.Mixed(t)
	for _, peer := range []envelope.Key{clustertest.Job, clustertest.Base, clustertest.Robot, clustertest.Revoked} {
		a, err := sv.handleVariables(t.Context(), peer, &variablesRequest{})
		require.NoError(t, err)
		require.Equal(t, &variablesResponse{Format: variablesFormat, Refusal: variablesOperatorsOnly}, a)
	}
}
