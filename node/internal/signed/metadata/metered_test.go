package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestPeriodicPullsAvoidMeteredLinksUnlessTheNodeIsOutdated(t *testing.T) {
	v := clustertest.View(2, nil)
	free, metered, offline := gossip.Member{Index: 1}, gossip.Member{Index: 2, Metered: true}, gossip.Member{Index: 3, State: gossip.Dead}
	frozen := gossip.Member{Index: 4, Meta: gossip.Meta{Flags: gossip.FlagHalted}}
	skips := func(own bool, members ...gossip.Member) bool { return maySkipPull(v, own, members) }

	require.False(t, skips(false, free, metered))
	require.False(t, skips(false, offline), "an isolated node searches for the swarm")
	require.True(t, skips(false, metered, offline))
	require.True(t, skips(true, free))
	require.True(t, skips(true, free, frozen), "one member with a damaged freeze file costs nothing")
	require.False(t, skips(true, free, frozen, frozen), "this node has missed a freeze")
	v.Roster.GossipKey++
	require.False(t, skips(true, free))
}
