package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

// The laptop may leave only if robots that others can reach have the image.
func TestOnlyCopiesOnOnlineRobotsCount(t *testing.T) {
	c := &Checker{
		Swarm:    Swarm{Cluster: clustertest.Mixed(t), Health: reports.NewTable()},
		Transfer: &transfer.Service{Exchange: &artifacts.Exchange{}},
	}
	own, addr := clustertest.Gossip(t, 5)
	c.Cluster.Gossip = own
	await := func(state gossip.State) {
		for {
			if m, known := own.Lookup(3); known && m.State == state {
				return
			}
			<-own.Changes()
		}
	}
	wanted := target{release: clustertest.Ref("1.1", 2), image: manifest.Sum([]byte("image"))}
	copied := func() bool {
		return c.robotsHave(c.Cluster.View(), wanted, &manifest.Release{Variants: []manifest.Variant{{Manifest: wanted.image}}})
	}
	var sequence uint64
	report := func(running manifest.Digest, leaving bool) {
		sequence++
		require.True(t, c.Health.Merge(&member.Health{Robot: 3, Sequence: sequence, Component: "app", Running: running, Leaving: leaving}, nil))
	}

	report(wanted.release.Digest, false)
	require.False(t, copied(), "the robot has never been online")
	robot, _ := clustertest.Gossip(t, 3, addr)
	await(gossip.Alive)
	require.True(t, copied())
	report(manifest.Digest{}, false)
	require.False(t, copied(), "the robot has another release")
	report(wanted.release.Digest, true)
	require.False(t, copied(), "the robot is shutting down")
	sequence++
	modified := &member.Health{Robot: 3, Sequence: sequence, Component: "app", Running: wanted.release.Digest}
	modified.SetCause(cause.Cause{Code: cause.FilesModified, Detail: "app.conf"})
	require.True(t, c.Health.Merge(modified, nil))
	require.False(t, copied(), "the robot's copy is modified")
	report(wanted.release.Digest, false)
	require.NoError(t, robot.Leave(t.Context()))
	await(gossip.Left)
	require.False(t, copied(), "the robot is offline")
}

func TestANeededVoterMayNotLeave(t *testing.T) {
	v := clustertest.FourVoters(1)
	v.Key, v.Electorate.Voters[0].Key = clustertest.Robot, clustertest.Robot
	clustertest.InStage(order.Running, order.Canary, "")(v.Order)
	offline := map[member.Index]bool{}
	online := func(i member.Index) bool { return !offline[i] }
	require.Equal(t, []string{"the new voters have not received rollout 4 yet"}, neededAsVoter(v, online, true))
	v.Order.Index = 7
	require.Empty(t, neededAsVoter(v, online, true), "the other three voters have a quorum")
	offline[3] = true
	require.Equal(t, []string{"rollout 4 needs this node as a voter"}, neededAsVoter(v, online, false), "two of four voters are no quorum")
	v.Electorate.Voters = v.Electorate.Voters[:1]
	require.Equal(t, []string{"rollout 4 needs this node as a voter"}, neededAsVoter(v, online, false))
	v.Order.Rollout = nil
	require.Empty(t, neededAsVoter(v, online, false))
	require.NotEmpty(t, neededAsVoter(v, online, true), "robots need the only voter to catch up")
}
