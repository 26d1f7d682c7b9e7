package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func TestMissesMembers(t *testing.T) {
	c := clustertest.Mixed(t)
	var addr string
	c.Gossip, addr = clustertest.Gossip(t, 0)
	check := func(all, some bool, members ...member.Member) {
		t.Helper()
		v := &verified.View{Roster: &member.Roster{Members: members}}
		require.Equal(t, all, c.MissesMembers(v, false), "all others are offline")
		require.Equal(t, some, c.MissesMembers(v, true), "some others are offline")
	}
	self, first, second := member.Member{}, member.Member{Index: 1}, member.Member{Index: 2}
	require.False(t, c.MissesMembers(&verified.View{}, true))
	check(false, false, self)
	check(false, false, self, member.Member{Index: 1, Revoked: true})
	check(true, true, self, first)

	clustertest.Gossip(t, 1, addr)
	require.Eventually(t, func() bool { return c.MayBeOnlineAt(1) }, time.Minute, time.Millisecond)
	check(false, false, self, first)
	check(false, true, self, first, second)
}

func TestANodeHasItsStoredNameUntilItIsReady(t *testing.T) {
	c := clustertest.State(t, &verified.View{ID: "renamed"})
	require.Empty(t, c.ID())
	c.SetMembership(statedir.Membership{ID: "stored"})
	require.Equal(t, member.ID("stored"), c.ID())
	c.MarkReady()
	require.Equal(t, member.ID("renamed"), c.ID())
}
