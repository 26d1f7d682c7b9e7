package robotconfig

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestReviewReadsEachVersionOnce(t *testing.T) {
	v := clustertest.View(1, nil)
	for i := range v.Roster.Members {
		v.Roster.Members[i].Key = envelope.KeyOf(clustertest.Key(byte(i)))
	}
	secret, err := fleetconfig.NewSecret("hunter2", []envelope.Key{v.Roster.Members[0].Key})
	require.NoError(t, err)
	doc, err := fleetconfig.New([]fleetconfig.Entry{{Name: "KEY", Secret: secret}}, v.Roster.Robots())
	require.NoError(t, err)
	require.NoError(t, doc.Seal(func(*fleetconfig.Secret) (string, error) { return "hunter2", nil }))
	fetches, changes := 0, 0
	rv := &Reviewer{Changed: func() { changes++ }, Fetch: func(context.Context, string) ([]byte, error) {
		if fetches++; fetches == 1 {
			return nil, errors.New("offline")
		}
		return doc.Encode()
	}}
	require.True(t, rv.review(t.Context(), v))
	require.Nil(t, rv.Result())

	v.Order.Components = append(v.Order.Components, order.Component{Name: fleetconfig.Component, Active: clustertest.Ref("1", 1)})
	require.False(t, rv.review(t.Context(), v))
	require.EqualError(t, rv.Result().Err, "offline")
	require.True(t, rv.review(t.Context(), v))
	require.True(t, rv.review(t.Context(), v))
	require.NoError(t, rv.Result().Err)
	require.Empty(t, rv.Result().Stale)

	v.Roster.Members[2].Revoked, v.Roster.Members[2].ID, v.RosterRef.Digest[0] = true, "r02.old", 1
	require.True(t, rv.review(t.Context(), v))
	require.Equal(t, []string{"r02.old"}, rv.Result().Stale[0].Exposed)
	require.Equal(t, []int{2, 3}, []int{fetches, changes})
}
