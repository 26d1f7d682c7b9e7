package metadata

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// An old token of the freeze service must not replace a freeze token that the node's disk has lost.
func TestLostFreezeIsNotReplacedByAnOldToken(t *testing.T) {
	n := &Freezes{Cluster: clustertest.State(t, &verified.View{}), Log: clustertest.Log}
	body := make([]byte, 4096-32)
	copy(body, "\x00\x05token")
	sum := manifest.Sum(body)
	require.NoError(t, os.WriteFile(n.Cluster.Dir.Path("freeze"), append(sum[:], body...), 0o600))
	require.Equal(t, "token", string(n.serviceToken(&verified.View{Halted: true, HaltCounter: 7}).Halt))
	require.Nil(t, n.serviceToken(&verified.View{Halted: true}))
}

// Without the list, the freeze service would send its periodic requests over metered links.
func TestMeteredMembersAreListedForTheFreezeService(t *testing.T) {
	membership, _ := clustertest.Gossip(t, 0)
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.State(t, &verified.View{})
		c.Metered.Store(true)
		background(t, (&Freezes{Cluster: c, Log: clustertest.Log}).WatchService)
		listedAfter := func(d time.Duration) []envelope.Key {
			time.Sleep(d)
			synctest.Wait()
			keys, _, err := statedir.Load[[]envelope.Key](c.Dir.Path("metered"))
			require.NoError(t, err)
			return keys
		}
		require.Empty(t, listedAfter(servicePollInterval), "the node is not ready")
		c.Gossip = membership
		c.MarkReady()
		require.Equal(t, []envelope.Key{c.Key()}, listedAfter(servicePollInterval))
		c.Metered.Store(false)
		require.NotEmpty(t, listedAfter(listMeteredInterval/2), "writes to flash storage are limited")
		require.Empty(t, listedAfter(listMeteredInterval))
	})
}
