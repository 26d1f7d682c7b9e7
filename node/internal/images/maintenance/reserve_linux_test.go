package maintenance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestReserveIsFilledOnlyWithEnoughDiskSpace(t *testing.T) {
	dir, _ := durabletest.Disk(t, "6m")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 3<<20), 0o600))
	rv := &Reserve{Cluster: &cluster.State{Dir: statedir.Dir(dir)}, Log: clustertest.Log}
	rv.Open()
	defer rv.Close()
	require.NoFileExists(t, filepath.Join(dir, "reserve"), "the reserve would take a third of the free space")
	left, used := rv.Used()
	require.True(t, used)
	require.Zero(t, left)

	require.NoError(t, os.Remove(filepath.Join(dir, "filler")))
	rv.fill()
	left, used = rv.Used()
	require.False(t, used)
	require.EqualValues(t, reserveBytes, left)
}
