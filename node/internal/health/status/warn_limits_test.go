package status

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestDailyKeyChangesWarnUntilTheSwarmIsUpgraded(t *testing.T) {
	key := []ed25519.PrivateKey{clustertest.NewKey(t)}
	public, signers := []envelope.Key{envelope.KeyOf(key[0])}, trust.Signers{Owner: key, Operator: key}
	b, err := trust.Init(public, 1, public, signers, time.Now())
	require.NoError(t, err)
	f := newFleet(order.Finished, order.Done)
	f.View.Order.Level, f.View.Order.Time, f.View.Learnt = rollout.IntermittentLevel-1, time.Now().Unix(), time.Now()
	rotate := func(n int) {
		for range n {
			b, err = trust.RotateRoot(b, trust.RootChange{}, signers, time.Now())
			require.NoError(t, err)
		}
		f.View.Trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		require.NoError(t, err)
	}
	rotate(10)
	require.Empty(t, f.warningsOf("root_versions"))
	rotate(27)
	all := f.warningsOf("root_versions")
	require.Len(t, all, 1)
	require.Contains(t, all[0].Text, "is at 38 of 256, and at the present rate reaches the limit in about 5 months")
	require.Contains(t, all[0].Next, "starling swarm upgrade")
	f.View.Order.Level++
	require.Empty(t, f.warningsOf("root_versions"))

	// The upgrade does not lift the limit on changes of owners.
	for range 29 {
		owner := clustertest.NewKey(t)
		signers.Owner = append(signers.Owner, owner)
		b, err = trust.RotateRoot(b, trust.RootChange{Owner: []envelope.Key{envelope.KeyOf(owner)}, OwnerThreshold: 1}, signers, time.Now())
		require.NoError(t, err)
		signers.Owner = signers.Owner[1:]
	}
	rotate(0)
	all = f.warningsOf("root_versions")
	require.Len(t, all, 1)
	require.Contains(t, all[0].Text, "changes of owners is at 29 of 200, and at the present rate reaches the limit in about 5 months")
	require.Contains(t, all[0].Next, "starling key add release")
}
