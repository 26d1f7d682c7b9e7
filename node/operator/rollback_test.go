package operator

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A release that only some robots run can be rolled back, although the active release does not
// change.
func TestAboveTheActiveRelease(t *testing.T) {
	runs := func(component string, counter uint64) node.NodeView {
		return node.NodeView{Reports: []node.ReportView{{Component: component, Running: &node.ReleaseName{Version: "v", Counter: counter}}}}
	}
	active := manifest.Ref{Counter: 5}
	all := &node.Nodes{Nodes: []node.NodeView{runs("app", 5), runs("app", 4), runs("maps", 9), {Reports: []node.ReportView{{Component: "app"}}}}}
	require.Empty(t, aboveActive(all, "app", active))
	all.Nodes = append(all.Nodes, runs("app", 7), runs("app", 6))
	require.EqualValues(t, 7, aboveActive(all, "app", active)[0].Counter)
}

// After another component's rollout, an ended rollout must be rolled back by naming the target
// release.
func TestEarlierRolloutIsRolledBackByItsRelease(t *testing.T) {
	grip := node.ReleaseName{Component: "arm", Version: "3.0", Digest: manifest.Sum([]byte("3.0"))}
	path := agentReturning(t, func(*http.Request) any {
		return node.RolloutDetail{RolloutView: node.RolloutView{ID: 13, Component: "arm", Release: grip, Status: "done", Final: true}}
	})
	cl := api.Dial(path)
	defer cl.Close()
	v := &Operator{Client: cl, Status: &node.Status{
		Rollout:    &node.RolloutView{ID: 17, Component: "app", Status: "done", Final: true},
		Components: []node.SwarmComponent{{Name: "app"}, {Name: "arm", Active: &grip, Previous: &node.ReleaseName{Component: "arm", Version: "1.0"}}},
	}}
	_, none := v.currentRollout(13)
	err := v.explainStillActive(t.Context(), 13, none)
	require.ErrorContains(t, err, "arm 3.0 is still active")
	require.Equal(t, "starling rollback --to arm/1.0", api.ProblemOf(err).Next)
	v.Status.Components = v.Status.Components[:1]
	require.Equal(t, none, v.explainStillActive(t.Context(), 13, none))
}

// A rollback without an ID applies to the last rollout, and fails if that is ambiguous.
func TestRollbackAsksWhichRollout(t *testing.T) {
	name := func(component, version string) node.ReleaseName {
		return node.ReleaseName{Component: component, Version: version, Digest: manifest.Sum([]byte(component + version))}
	}
	models := node.RolloutView{ID: 2, Component: "models", Release: name("models", "2"), Status: "running"}
	app := node.RolloutView{ID: 3, Component: "app", Release: name("app", "1.1"), Status: "done", Final: true}
	before := name("app", "1.0")
	for _, all := range [][]node.RolloutView{{models}, {app, models}} {
		cl := api.Dial(agentServing(t, func(w http.ResponseWriter, _ *http.Request) {
			require.NoError(t, json.NewEncoder(w).Encode(node.Rollouts{Rollouts: all}))
		}))
		defer cl.Close()
		v := &Operator{Client: cl, Status: &node.Status{Components: []node.SwarmComponent{{Name: "app", Previous: &before}}}}
		err := v.checkIsLatest(t.Context(), &models)
		if len(all) == 1 {
			require.NoError(t, err)
			continue
		}
		require.Contains(t, api.ProblemOf(err).Reason, "or the later rollout 3 (app 1.1)")
		require.Equal(t, "to roll back models, run: starling rollback 2; to roll back app, run: starling rollback --to app/1.0", api.ProblemOf(err).Next)
	}
}

// An empty variable in a script must not turn into a rollback of whatever was rolled out last.
func TestRollbackRefusesAComponentWithoutAVersion(t *testing.T) {
	_, err := (&Operator{}).Rollback(t.Context(), RollbackRequest{Component: "models"})
	require.ErrorContains(t, err, "no rollback target is specified for component models")
}
