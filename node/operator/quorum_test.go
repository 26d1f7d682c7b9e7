package operator

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The command waits for voters that were never contacted, but not for voters known to be offline.
func TestQuorumWaitIgnoresOfflineVoters(t *testing.T) {
	q := func(states ...string) *node.Quorum {
		out := &node.Quorum{Need: 3}
		for _, s := range states {
			alive := s == "alive"
			if alive {
				out.Alive++
			}
			out.Voters = append(out.Voters, node.Voter{State: s, Alive: alive})
		}
		return out
	}
	require.True(t, quorumPossible(q("alive", "unheard", "unheard", "unheard")))
	require.True(t, quorumPossible(q("alive", "alive", "dead", "unheard")))
	require.False(t, quorumPossible(q("alive", "alive", "dead", "left")))
	require.False(t, quorumPossible(q("alive", "dead", "dead", "unheard")))
}

// The swarm identifies robots by index, but errors show their names.
func TestARefusalNamesRobots(t *testing.T) {
	path := agentServing(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
		require.NoError(t, json.NewEncoder(w).Encode(api.Problem{Schema: api.ProblemSchema, Code: api.Refused, Reason: "robot 1 is switching now"}))
	})
	cl := api.Dial(path)
	defer cl.Close()
	v := &Operator{Client: cl, Roster: &member.Roster{Members: []member.Member{{ID: "operator"}, {Index: 1, ID: "r07"}}}}
	_, err := v.Propose(t.Context(), &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent})
	require.ErrorContains(t, err, "r07 is switching now")
}
