package operator

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The voters refuse the first request, because they still consider the robot to be updating.
func TestSkipRetriesOnlyForAnOfflineRobot(t *testing.T) {
	for name, tt := range map[string]struct {
		robot   node.NodeView
		skipped bool
	}{
		"online":  {node.NodeView{State: "alive"}, false},
		"offline": {node.NodeView{State: "dead"}, true},
		"revoked": {node.NodeView{State: "alive", Revoked: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			refused := false
			cl := api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
				var out any = api.Outcome{}
				if q.URL.Path == "/v1/nodes" {
					out = node.Nodes{Nodes: []node.NodeView{tt.robot}}
				} else if !refused {
					w.WriteHeader(http.StatusConflict)
					refused, out = true, api.ProblemOf(cause.Errorf(cause.Cause{Code: cause.RobotUpdating}, "the robot is updating"))
				}
				require.NoError(t, json.NewEncoder(w).Encode(out))
			}))
			defer cl.Close()
			v := &Operator{
				Client: cl, Keys: StaticKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))), Roster: &member.Roster{},
				Status: &node.Status{Swarm: "field", Order: &node.OrderView{Level: feature.SkipOfflineUpdate}},
			}
			err := v.Skip(t.Context(), 1, member.Set(nil).With(0), "dead")
			if tt.skipped {
				require.NoError(t, err)
			} else {
				require.Equal(t, cause.RobotUpdating, cause.Of(err).Code)
			}
		})
	}
}
