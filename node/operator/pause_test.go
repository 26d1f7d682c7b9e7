package operator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Two components roll out concurrently, and an intent applies to the older rollout.
func TestAwaitIntentFollowsItsOwnRollout(t *testing.T) {
	app := func(status string, final bool) node.RolloutView {
		return node.RolloutView{ID: 12, Component: "app", Status: status, Final: final}
	}
	arm := func(status string) node.RolloutView {
		return node.RolloutView{ID: 13, Component: "arm", Status: status, Final: status == "done"}
	}
	shows := func(shown node.RolloutView, beside ...node.RolloutView) node.Status {
		return node.Status{Joined: true, Rollout: &shown, Beside: beside}
	}
	for _, tt := range []struct {
		name string
		verb rollout.Verb
		look []node.Status
		want string
	}{
		{"taken back", rollout.VerbRollback, []node.Status{shows(arm("done"), app("running", false)), shows(app("reverting", false))}, "reverting"},
		{"paused, beside one that is held", rollout.VerbPause, []node.Status{shows(arm("held"), app("running", false)), shows(arm("held"), app("held", false))}, "held"},
		{"after a restart of the agent", rollout.VerbPause, []node.Status{shows(arm("running")), shows(app("held", false), arm("running"))}, "held"},
		{"paused, and never shown", rollout.VerbPause, []node.Status{shows(arm("held"), app("running", false)), shows(arm("held"), app("running", false))}, "held"},
		{"over before anybody looked", rollout.VerbRollback, []node.Status{shows(arm("running"))}, "reverted"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := agentServing(t, func(w http.ResponseWriter, q *http.Request) {
				if q.URL.Path != "/v1/watch" {
					require.Equal(t, "/v1/rollouts/12", q.URL.Path)
					past := app("reverted", true)
					if len(tt.look) > 1 {
						past = app("running", false)
					}
					require.NoError(t, json.NewEncoder(w).Encode(node.RolloutDetail{RolloutView: past}))
					return
				}
				defer func() {
					w.(http.Flusher).Flush()
					<-q.Context().Done()
				}()
				for _, s := range tt.look {
					data, err := json.Marshal(s)
					require.NoError(t, err)
					_, err = fmt.Fprintf(w, "data: %s\n\n", data)
					require.NoError(t, err)
				}
			})
			cl := api.Dial(path)
			defer cl.Close()
			r, err := (&Operator{Client: cl, Status: &tt.look[0]}).AwaitIntent(t.Context(), rollout.Intent{Verb: tt.verb, Rollout: 12})
			require.NoError(t, err)
			require.EqualValues(t, 12, r.ID)
			require.Equal(t, tt.want, r.Status)
		})
	}
}

// The laptop was offline, and the swarm's orders have since shown only another component's rollout.
func TestACommandFindsARolloutThatOnlyTheHistoryHas(t *testing.T) {
	past := node.RolloutView{ID: 25, Component: "app", Status: "running"}
	path := agentReturning(t, func(*http.Request) any { return node.RolloutDetail{RolloutView: past} })
	cl := api.Dial(path)
	defer cl.Close()
	v := &Operator{Client: cl, Status: &node.Status{
		Rollout:    &node.RolloutView{ID: 26, Component: "arm", Status: "running"},
		Components: []node.SwarmComponent{{Name: "app", Active: &node.ReleaseName{Version: "9.4"}}},
	}}
	r, err := v.FindRollout(t.Context(), 25)
	require.NoError(t, err)
	require.EqualValues(t, 25, r.ID)
	require.Equal(t, "9.4", r.From.String())
	past.Final = true
	_, err = v.FindRollout(t.Context(), 25)
	require.ErrorContains(t, err, "rollout 25 is neither in progress nor the latest rollout")
}

// Resuming a rollout whose canaries could not switch would skip the canary stage.
func TestResumeDetectsASkippedCanaryStage(t *testing.T) {
	for _, tt := range []struct {
		r    node.RolloutView
		want bool
	}{
		{node.RolloutView{Stage: "canary", Counts: &node.RolloutCounts{Opened: 1, Deferred: 1}}, true},
		{node.RolloutView{Stage: "canary", Open: []string{"r1"}, Counts: &node.RolloutCounts{Opened: 1, Deferred: 1}}, false}, // the canary is being retried
		{node.RolloutView{Stage: "canary", Counts: &node.RolloutCounts{Opened: 2, Deferred: 1, Committed: 1}}, false},
		{node.RolloutView{Stage: "wave", Counts: &node.RolloutCounts{Opened: 1, Deferred: 1}}, false},
		{node.RolloutView{Stage: "canary", Counts: &node.RolloutCounts{}}, false}, // no canary has had its turn
		{node.RolloutView{Stage: "canary"}, false},
	} {
		require.Equal(t, tt.want, skipsCanary(&tt.r), "%+v", tt.r)
	}
}
