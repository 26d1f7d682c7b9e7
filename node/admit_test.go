package node

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
)

// Only voters may use the consensus protocols. A non-member may only send a join request, and only
// to an operator's node.
func TestProtocolAdmissionFollowsRoles(t *testing.T) {
	voting, plain, gone, stranger := envelope.KeyOf(newKey(t)), envelope.KeyOf(newKey(t)), envelope.KeyOf(newKey(t)), envelope.KeyOf(newKey(t))
	n := assemble(Config{Dir: t.TempDir()}, cluster.Timing{})
	n.cluster.Keeper = &verified.Keeper{}
	const raft, sign = "/starling/raft/1", "/starling/sign/1"
	n.cluster.Keeper.SetView(verified.View{
		Swarm: "orchard",
		Roster: &member.Roster{Members: []member.Member{
			{Index: 0, ID: "r00", Key: voting}, {Index: 1, ID: "r01", Key: plain}, {Index: 2, ID: "r02", Key: gone, Revoked: true},
		}},
		Electorate: &order.Electorate{Voters: []order.Voter{{Member: 0, Key: voting}, {Member: 2, Key: gone}}},
	})
	require.ErrorIs(t, n.rpc.Admit(voting, raft), nodeerr.ErrStarting)
	n.cluster.MarkReady()
	for _, protocol := range []string{raft, sign, reports.BatchProtocol, voter.ArmProtocol, "/starling/halt/1", join.MetaProtocol, join.DocumentProtocol} {
		votersOnly := protocol == raft || protocol == sign
		require.NoError(t, n.rpc.Admit(voting, protocol), protocol)
		require.Equal(t, votersOnly, errors.Is(n.rpc.Admit(plain, protocol), nodeerr.ErrStranger), protocol)
		require.ErrorIs(t, n.rpc.Admit(gone, protocol), nodeerr.ErrStranger, protocol)
		require.ErrorIs(t, n.rpc.Admit(stranger, protocol), nodeerr.ErrStranger, protocol)
	}
	require.ErrorIs(t, n.rpc.Admit(stranger, join.Protocol), nodeerr.ErrStranger, "this is no operator's node")
	n.cluster.OperatorNode = true
	require.NoError(t, n.rpc.Admit(stranger, join.Protocol))
}
