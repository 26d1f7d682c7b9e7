package diagnostics

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

func TestOwnDetailsNeedNoSwarm(t *testing.T) {
	c := clustertest.State(t, &verified.View{})
	c.SetMembership(statedir.Membership{ID: "r01"})
	ip := &Inspector{Cluster: c, RPC: &rpc.Client{Cluster: c}, Programs: &programs.Set{}, Metrics: OpenMetrics(MetricsConfig{Cluster: c, Log: clustertest.Log})}
	for id, want := range map[member.ID]error{"": nil, "r01": nil, "r02": nodeerr.ErrNotReady} {
		_, err := ip.Own(t.Context(), id)
		require.ErrorIs(t, err, want, id)
	}
}

// An empty result would look like a swarm in which no robot has facts.
func TestACancelledSurveyOfFactsIsAnError(t *testing.T) {
	ip := &Inspector{Cluster: clustertest.State(t, clustertest.View(1, nil)), Log: clustertest.Log}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := ip.Facts(ctx)
	require.ErrorIs(t, err, nodeerr.ErrNotReady)
	ip.Cluster.Gossip, _ = clustertest.Gossip(t, 0)
	ip.Cluster.MarkReady()
	_, err = ip.Facts(ctx)
	require.ErrorIs(t, err, context.Canceled)
}

func TestLinksOfUnknownAndOfflineMembers(t *testing.T) {
	c := clustertest.Mixed(t)
	c.Gossip, _ = clustertest.Gossip(t, 5)
	host, err := p2p.New(p2p.Config{Key: c.PrivateKey})
	require.NoError(t, err)
	defer host.Close()
	ip := &Inspector{Cluster: c, RPC: &rpc.Client{Cluster: c, Control: host, Bulk: host}, Transfer: &transfer.Service{Exchange: &artifacts.Exchange{}}}
	for _, id := range []member.ID{"r99", "revoked"} {
		_, err = ip.Links(t.Context(), id)
		require.ErrorIs(t, err, nodeerr.ErrNoMember, id)
	}
	links, err := ip.Links(t.Context(), "robot")
	require.NoError(t, err)
	require.Equal(t, "robot is offline or unreachable", links.Unavailable)
	require.Equal(t, []model.Link{{MeasuredBy: "self", Peer: "robot"}}, links.Links)

	for _, early := range []*verified.View{nil, {}} {
		require.Empty(t, ip.linkMeter().measureAll(early).Peers)
	}
	ip.Cluster = clustertest.State(t, &verified.View{})
	_, err = ip.Links(t.Context(), "robot")
	require.ErrorIs(t, err, nodeerr.ErrNoMember, "the node is not ready")
	ip.Cluster.MarkReady()
	_, err = ip.Links(t.Context(), "robot")
	require.ErrorIs(t, err, nodeerr.ErrNoMember, "the node has no roster")
}
