package rpc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestWhichPeersMayOpenAProtocol(t *testing.T) {
	rc := &Client{}
	rc.Cluster = clustertest.Mixed(t)
	rc.HasSeat = func(v *verified.View, m *member.Member) bool { return v.Electorate.Has(m.Index) }
	rc.Register(Protocol{Name: "members"}, Protocol{Name: "voters", VotersOnly: true}, Protocol{Name: "joining", Joining: true})
	opens := func(protocol string) func(envelope.Key) bool {
		return func(peer envelope.Key) bool { return rc.Admit(peer, protocol) == nil }
	}
	clustertest.RequireOnly(t, opens("members"), clustertest.Person, clustertest.Job, clustertest.Base, clustertest.Robot)
	clustertest.RequireOnly(t, opens("voters"), clustertest.Robot)
	clustertest.RequireOnly(t, opens("joining"))
	clustertest.RequireOnly(t, opens(join.Protocol))
	rc.Cluster.OperatorNode = true
	require.NoError(t, rc.Admit(clustertest.Stranger, join.Protocol))

	rc.Cluster = clustertest.State(t, rc.Cluster.View()) // not ready
	clustertest.RequireOnly(t, opens("members"))
}

func TestAMethodForVotersStaysForVoters(t *testing.T) {
	require.True(t, (&Method[struct{}, struct{}]{VotersOnly: true}).Serve(nil).VotersOnly)
}
