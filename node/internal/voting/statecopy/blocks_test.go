package statecopy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestARobotChecksOnlyNewerReleasesInTheState(t *testing.T) {
	active, kept, blocked := clustertest.Ref("1.0", 5), clustertest.Ref("1.1", 6), clustertest.Ref("1.2", 7)
	v := clustertest.View(7, func(o *order.Order) { o.Components = []order.Component{{Name: "app", Active: active}} })
	v.Proven.Certificate = &order.Certificate{}
	bc := BlockCheck{Copy: &Copy{Cluster: clustertest.State(t, v)}}
	state := &rollout.State{Generation: v.Order.Generation, OrderIndex: v.Order.Index, Parent: v.Order.Parent, Kept: []rollout.Kept{{Digest: kept.Digest}}}
	bc.Copy.state.Store(state)
	find := func(release manifest.Ref) ([]manifest.Digest, error) {
		return bc.blocked(t.Context(), v, map[string]manifest.Ref{"app": release})
	}
	for release, want := range map[manifest.Ref]int{clustertest.Ref("0.9", 4): 0, active: 0, kept: 0, blocked: 1} {
		found, err := find(release)
		require.NoError(t, err)
		require.Len(t, found, want, release.Version)
	}

	state.Inheritance = &rollout.Inheritance{}
	_, err := find(kept)
	require.ErrorIs(t, err, errMissing, "the new voters do not know the kept releases yet")
}
