package verified

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestAShortenedRootChainWaitsForItsLevel(t *testing.T) {
	l := newLaptop(t)
	b := *l.start
	b.Format = trust.ShortenedFormat
	l.hears(l.ordered(func(o *order.Order) { o.Level = rollout.IntermittentLevel - 1 }))
	require.ErrorContains(t, l.OfferLocal(t.Context(), metadata(&b)), "starling swarm upgrade")
	require.NoError(t, l.View().CheckTrustFormat(l.start.Encode()))
	l.hears(l.ordered(func(o *order.Order) { o.Level = rollout.IntermittentLevel }))
	require.NoError(t, l.View().CheckTrustFormat(b.Encode()))
}
