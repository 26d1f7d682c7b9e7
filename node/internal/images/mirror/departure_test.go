package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/manifest"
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
	report(wanted.release.Digest, false)
	require.NoError(t, robot.Leave(t.Context()))
	await(gossip.Left)
	require.False(t, copied(), "the robot is offline")
}
