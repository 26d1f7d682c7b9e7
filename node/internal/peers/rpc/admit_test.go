package rpc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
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
	rc.Register(Protocol{Name: "public", Public: true})
	require.NoError(t, rc.Admit(clustertest.Stranger, "public"))
	require.NoError(t, rc.Admit(clustertest.Stranger, p2p.CircuitProtocol))
	rc.Cluster.OperatorNode = true
	require.NoError(t, rc.Admit(clustertest.Stranger, join.Protocol))

	rc.Cluster = clustertest.State(t, rc.Cluster.View()) // not ready
	clustertest.RequireOnly(t, opens("members"))
	clustertest.RequireOnly(t, opens("public"))
	require.NoError(t, rc.Admit(clustertest.Stranger, "joining"))
}

func TestAMethodForVotersStaysForVoters(t *testing.T) {
	require.True(t, (&Method[struct{}, struct{}]{VotersOnly: true}).Serve(nil).VotersOnly)
}

func TestOnlyAnOperatorsNodeAddressesOtherMembers(t *testing.T) {
	rc := &Client{Cluster: clustertest.Mixed(t)}
	for id, want := range map[member.ID]error{"self": nil, "robot": nodeerr.ErrNotOperator, "revoked": nodeerr.ErrNoMember} {
		_, err := rc.MemberForOperator(id, "the rule")
		require.ErrorIs(t, err, want, id)
	}
	rc.Cluster.PrivateKey = clustertest.Key(100) // of clustertest.Person
	m, err := rc.MemberForOperator("robot", "the rule")
	require.NoError(t, err)
	require.Equal(t, clustertest.Robot, m.Key)
}

func TestNoMemberIsFoundWithoutARoster(t *testing.T) {
	rc := &Client{Cluster: clustertest.State(t, &verified.View{})}
	_, err := rc.Member("robot")
	require.ErrorIs(t, err, nodeerr.ErrNotReady)
	rc.Cluster.MarkReady()
	_, err = rc.Member("robot")
	require.ErrorIs(t, err, nodeerr.ErrNotReady)
}
