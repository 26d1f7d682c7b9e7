package relay

import (
	"testing"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestStrangersAreRelayedOnlyToAnOperatorsLaptop(t *testing.T) {
	s := New(Config{Cluster: clustertest.Mixed(t)})
	s.Cluster.Gossip, _ = clustertest.Gossip(t, 5)
	from := func(source envelope.Key, class pace.Class) func(envelope.Key) bool {
		return func(to envelope.Key) bool { return s.HostConfig(class).Allow(source, to) }
	}
	clustertest.RequireOnly(t, from(clustertest.Stranger, pace.Bulk), clustertest.Person)
	clustertest.RequireOnly(t, from(clustertest.Stranger, pace.Control))
	clustertest.RequireOnly(t, from(clustertest.Robot, pace.Bulk)) // neither end has chosen this node as its relay
	s.Cluster.Metered.Store(true)
	clustertest.RequireOnly(t, from(clustertest.Stranger, pace.Bulk))
}
