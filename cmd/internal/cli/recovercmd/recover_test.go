package recovercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

func TestRecoveryChoosesNoRelayedVoter(t *testing.T) {
	v := &operator.Operator{Status: &node.Status{}, Roster: &member.Roster{Members: []member.Member{{Index: 0, ID: "lte"}, {Index: 1, ID: "r1"}}}}
	nodes := []node.NodeView{{Index: 0, ID: "lte", State: "alive", Voter: true, Relayed: true}, {Index: 1, ID: "r1", State: "alive"}}
	r, err := planRecovery(v, nodes, false)
	require.NoError(t, err)
	require.Equal(t, []member.ID{"r1"}, r.Deciding)
	require.Equal(t, []member.ID{"lte", "r1"}, r.Here)

	nodes[1].State = "dead"
	_, err = planRecovery(v, nodes, false)
	require.ErrorContains(t, err, "are relayed")
}
