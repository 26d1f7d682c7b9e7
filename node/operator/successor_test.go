package operator

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func TestABlockedReleaseNeedsAllowBlocked(t *testing.T) {
	release := &manifest.Release{Component: "app", Version: "1.1", Counter: 2}
	name := node.ReleaseName{Component: "app", Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	for _, c := range []struct {
		name    string
		blocked []node.ReleaseName
		history []node.RolloutView
		refused bool
	}{
		{name: "new"},
		{name: "blocked", blocked: []node.ReleaseName{name}, refused: true},
		{name: "rolled back long ago", history: []node.RolloutView{{Release: name, Status: order.Reverted.String()}}, refused: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			client := api.Dial(agentReturning(t, func(*http.Request) any { return node.Rollouts{Rollouts: c.history} }))
			defer client.Close()
			v, p := &Operator{Client: client, Status: &node.Status{Quarantine: c.blocked}}, &Draft{Release: release, Plan: &rollout.Plan{Release: name.Ref()}}
			if err := checkSuccessor(t.Context(), v, p); c.refused {
				require.ErrorContains(t, err, "is blocked")
			} else {
				require.NoError(t, err)
			}
			p.Plan.DespiteQuarantine = true
			require.NoError(t, checkSuccessor(t.Context(), v, p))
		})
	}
}
