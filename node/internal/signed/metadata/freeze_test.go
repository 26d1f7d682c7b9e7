package metadata

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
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
