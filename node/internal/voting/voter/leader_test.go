package voter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

// Batches leave out the offline robots. Gossip knows none of the robots here.
func TestARobotIsOfflineOnceItLeavesOrItsReportsStop(t *testing.T) {
	members, _ := clustertest.Gossip(t, 0)
	synctest.Test(t, func(t *testing.T) {
		vt, v := newVoter(t), clustertest.FourVoters(0)
		v.Roster.Members[0].Role, v.Roster.Members[5].Role = member.Operator, member.Base
		vt.Cluster.Gossip = members
		vt.Cluster.Keeper.SetView(*v)
		p := presence{Config: &vt.Config, since: time.Now()}
		require.Empty(t, p.offline(nil).All(), "the robots have had no time to report")
		require.Equal(t, []int{3}, p.offline(member.Set{}.With(3)).All(), "the state already lists it")

		time.Sleep(vt.Cluster.Timing.OfflineAfter())
		require.True(t, vt.Health.Merge(&member.Health{Robot: 1, Sequence: 1, Component: "app"}, nil))
		require.True(t, vt.Health.Merge(&member.Health{Robot: 2, Sequence: 1, Component: "app", Leaving: true}, nil))
		require.Equal(t, []int{2, 3, 4}, p.offline(nil).All())

		v.Roster.Members[1].Revoked = true
		vt.Cluster.Keeper.SetView(*v)
		require.Equal(t, []int{1, 2, 3, 4}, p.offline(nil).All(), "a revoked robot cannot report again")
	})
}
