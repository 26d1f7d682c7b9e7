package targets

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
)

func TestARetrySelectsItsComponentByName(t *testing.T) {
	x := newDriverRig(t)
	c := x.Cluster
	x.v.Roster.Members[1].Key = c.Key()
	c.MarkReady()
	rt := &Retrier{RPC: &rpc.Client{Cluster: c}, Host: &Host{Cluster: c, Programs: x.Programs, Driver: x.Driver, Plans: &plans.Tracker{Cluster: c}}}
	for _, name := range []string{"", "app"} {
		s, err := rt.Retry(t.Context(), "r01", name)
		require.NoError(t, err)
		require.Len(t, s.Components, 1)
		require.Equal(t, "app", s.Components[0].Component)
		require.False(t, s.Components[0].Accepted, "nothing has failed")
	}
	_, err := rt.Retry(t.Context(), "r01", "maps")
	require.ErrorContains(t, err, "no component maps")
}
