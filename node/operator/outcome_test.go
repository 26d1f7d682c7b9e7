package operator

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The status has moved on to another rollout, so only the reports tell which robots are pending.
func TestPendingRobotsAreFoundInTheirReports(t *testing.T) {
	operator := newTestKey(1)
	keys, public := []ed25519.PrivateKey{operator}, []envelope.Key{envelope.KeyOf(operator)}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, time.Now())
	require.NoError(t, err)
	roster := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), &member.Roster{
		Format: member.RosterFormat, Swarm: "orchard", Epoch: 1,
		Members: []member.Member{{ID: "operator", Key: envelope.KeyOf(newTestKey(2)), Role: member.Operator, JoinedAt: 1}},
	}).Sign(operator).Encode()
	agent := &lateAgent{t: t, metadata: b.Encode(), decided: roster, shown: roster, status: node.Status{
		Swarm: "orchard", Joined: true, TrustRoot: manifest.Sum(b.Roots[0]), Order: &node.OrderView{},
	}}

	old, shipped, later := appName("1.0", 1), appName("1.1", 2), appName("1.2", 3)
	reports := func(running *node.ReleaseName, phase string) []node.ReportView {
		return []node.ReportView{{Component: "app", Running: running, Release: running, Phase: phase}}
	}
	all := node.Nodes{Nodes: []node.NodeView{
		{ID: "updated", Role: "robot", State: "alive", Reports: reports(shipped, "committed")},
		{ID: "ahead", Role: "robot", Reports: reports(later, "committed")},
		{ID: "behind", Role: "robot", Reports: reports(old, "committed")},
		{ID: "on-trial", Role: "robot", Reports: reports(shipped, "trial")},
		{ID: "reverting", Role: "robot", Reports: reports(shipped, "reverting")},
		{ID: "silent", Role: "robot"},
		{ID: "revoked", Role: "robot", Revoked: true},
		{ID: "pinned", Role: "robot", Labels: map[string]string{member.PinLabel("app"): "1.0"}},
		{ID: "operator", Role: "operator"},
	}}
	cl := api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/v1/nodes" {
			require.NoError(t, json.NewEncoder(w).Encode(all))
			return
		}
		agent.ServeHTTP(w, q) // it has neither the plan nor the release
	}))
	defer cl.Close()

	missing, err := missingByReports(t.Context(), cl, &node.RolloutView{ID: 4, Component: "app", Release: *shipped, Status: "done"})
	require.NoError(t, err)
	require.Equal(t, []string{"behind", "on-trial", "reverting", "silent"}, missing)

	// These robots have joined while the command was waiting for "updated".
	agent.status.Self.Operator = true
	r, err := settle(t.Context(), cl, &node.RolloutView{ID: 4, Component: "app", Release: *shipped, Status: "done", Missing: []string{"updated"}}, nil)
	require.NoError(t, err)
	require.Equal(t, api.Missing, Outcome(r))
	require.Equal(t, missing, r.Missing)
	require.Contains(t, r.Text, "completed with 4 robots pending (behind, ")
}

func TestRollbackWithoutQuorumIsPendingOnRobotsThatMissedIt(t *testing.T) {
	old, faulty := appName("1.0", 1), appName("1.1", 2)
	runsOld := func(component string) []node.ReportView {
		return []node.ReportView{{Component: component, Running: old, Release: old, Phase: "committed"}}
	}
	all := node.Nodes{Nodes: []node.NodeView{
		{ID: "online", Role: "robot", State: "alive", Reports: runsOld("app")},
		{ID: "returned", Role: "robot", State: "alive", Reports: runsOld("app")},
		{ID: "off-since", Role: "robot", State: "dead", Reports: runsOld("app")},
		{ID: "apart", Role: "robot", State: "dead", Reports: runsOld("app")},
		{ID: "too-old", Role: "robot", State: "alive", Reports: runsOld("app")},
		{ID: "other-component", Role: "robot", State: "dead", Reports: runsOld("maps")},
		{ID: "revoked", Role: "robot", State: "dead", Revoked: true, Reports: runsOld("app")},
		{ID: "laptop", Role: "operator", State: "dead"},
	}}
	cl := api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
		var response any = node.Status{}
		if q.URL.Path == "/v1/nodes" {
			response = all
		}
		require.NoError(t, json.NewEncoder(w).Encode(response))
	}))
	defer cl.Close()

	back := RollbackResult{Component: "app", From: faulty.Ref(), To: old.Ref()}
	pending, err := back.Await(t.Context(), cl, nil)
	require.NoError(t, err)
	require.Empty(t, pending, "the voters permit no further switch")

	back.Delivery = &node.RollbackDelivery{Received: []string{"online", "off-since"}, TooOld: []string{"too-old"}}
	pending, err = back.Await(t.Context(), cl, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"apart", "too-old"}, pending)
}
