package admin

import (
	"crypto/ed25519"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestWhenAMergeNeedsANewGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ad := runLaptop(t)
		older := ad.Cluster.View().Trust
		b, err := trust.Renew(older.Bundle(), trust.Signers{Operator: []ed25519.PrivateKey{ad.Signer()}}, time.Now())
		require.NoError(t, err)
		newer, err := ad.Cluster.View().OpenTrust(b.Encode())
		require.NoError(t, err)
		for name, c := range map[string]struct {
			own   *trust.Set
			split verified.Split
			alarm string
			want  bool
		}{
			"one history":                 {newer, verified.Split{}, "", false},
			"a tie":                       {newer, verified.Split{Tied: 2}, "", true},
			"an earlier tie":              {newer, verified.Split{Tied: 1}, "", false},
			"the voters' metadata lost":   {newer, verified.Split{Ordered: older}, "", true},
			"the voters' metadata is new": {older, verified.Split{Ordered: newer}, "", false},
			"an alarm needs a person":     {newer, verified.Split{Ordered: older}, "fork", false},
			"a tie has caused the alarm":  {newer, verified.Split{Ordered: older, Tied: 2}, "fork", true},
		} {
			o := order.Order{Generation: 2}
			v := &verified.View{Trust: c.own, Split: c.split, Alarm: c.alarm, Order: &o, Genesis: &order.Genesis{Order: o}}
			require.Equal(t, c.want, ad.merger.needsRestart(v), name)
		}
		require.False(t, ad.merger.needsRestart(ad.Cluster.View()), "before the bootstrap")
	})
}

func TestTheStateIsNotRebuiltWithoutThePlanAndTheRelease(t *testing.T) {
	c := clustertest.State(t, clustertest.View(1, clustertest.InStage(order.Running, order.Canary, "")))
	ad := New(Config{Cluster: c, Documents: documents.New(documents.Config{Cluster: c, Log: clustertest.Log})})
	_, err := ad.rebuildState(t.Context(), c.View(), nil)
	require.ErrorIs(t, err, verified.ErrNoDocument)
}
