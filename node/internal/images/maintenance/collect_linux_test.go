package maintenance

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/model"
)

func TestFullDiskStartsACollection(t *testing.T) {
	disk, fill := durabletest.Disk(t, "256k")
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2)
		r.Cluster.Dir = statedir.Dir(disk)
		r.StoreHigh, r.StoreLow = model.Watermark{Permille: 850}, model.Watermark{Permille: 750}
		r.collectOnce()
		require.Equal(t, []int{1, 2}, r.stored())
		fill()
		r.collectOnce()
		require.Equal(t, []int{2}, r.stored())
	})
}
