package operator

import (
	"crypto/ed25519"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func appName(version string, counter uint64) *node.ReleaseName {
	return &node.ReleaseName{Component: "app", Version: version, Counter: counter, Digest: manifest.Sum([]byte(version))}
}

func TestRollbackWithoutQuorumChecksItsTarget(t *testing.T) {
	one, two, three := appName("1.0", 1), appName("1.1", 2), appName("1.2", 3)
	for want, change := range map[string]func(*node.Status){
		"below the security floor": func(s *node.Status) { s.Components[0].Floor = 2 },
		"it is blocked":            func(s *node.Status) { s.Quarantine = []node.ReleaseName{*one} },
		"rollout 4 has not completed": func(s *node.Status) {
			s.Rollout = &node.RolloutView{ID: 4, Component: "app", Release: *three, Status: "running"}
		},
		"1.1 is not the active release": func(s *node.Status) { s.Components[0].Active = three },
	} {
		v := &Operator{Status: &node.Status{Components: []node.SwarmComponent{{Name: "app", Active: two, Previous: one}}}}
		change(v.Status)
		require.ErrorContains(t, v.checkTarget(t.Context(), rollback{component: "app", from: two.Ref(), to: one.Ref()}), want)
	}
}

func TestRollbackWarnsIfItsTargetWasRolledBackInVain(t *testing.T) {
	one, two, three := appName("1.0", 1), appName("1.1", 2), appName("1.2", 3)
	var warnings []string
	v := &Operator{Warn: func(text string) { warnings = append(warnings, text) }, Status: &node.Status{
		Components: []node.SwarmComponent{{Name: "app", Active: three, Previous: two}},
		Discarded:  []node.DiscardedDecision{{Kind: "outdated_rollback", Release: two}, {Kind: "rollout", Release: one}},
	}}
	v.warnDiscardedRollback(rollback{component: "app", from: three.Ref(), to: one.Ref()})
	require.Empty(t, warnings)
	v.warnDiscardedRollback(rollback{component: "app", from: three.Ref(), to: two.Ref()})
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "has also rolled back app 1.1")
}

// Below feature level 7, a later rollout makes the intent in a direct rollback stale. The command then signs
// a new intent, which must name the latest rollout.
func TestRollbackRecordsAStaleDirectRollback(t *testing.T) {
	one, two := appName("1.0", 1), appName("1.1", 2)
	latest := node.RolloutView{ID: 3, Component: "maps", Status: "done", Final: true}
	var intents []rollout.Intent
	cl := api.Dial(agentServing(t, func(w http.ResponseWriter, r *http.Request) {
		var response any = node.Rollouts{Started: 3, Rollouts: []node.RolloutView{latest, {ID: 2, Release: *two}}}
		if r.Method == http.MethodPost {
			data, err := io.ReadAll(r.Body)
			require.NoError(t, err)
			d, err := rollout.DecodeDecision(data)
			require.NoError(t, err)
			e, err := envelope.Decode(d.Intent, envelope.Intent)
			require.NoError(t, err)
			var in rollout.Intent
			require.NoError(t, e.Open(rollout.IntentFormat, &in))
			if intents, response = append(intents, in), (api.Outcome{}); in.Rollout != latest.ID {
				w.WriteHeader(http.StatusConflict)
				response = problem(api.Refused, "", "no such rollout")
			}
		}
		require.NoError(t, json.NewEncoder(w).Encode(response))
	}))
	defer cl.Close()
	v := &Operator{Client: cl, Keys: StaticKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))), Status: &node.Status{
		Swarm: "orchard", Order: &node.OrderView{Level: rollout.WindowLevel}, Quorum: node.Quorum{OK: true}, Rollout: &latest,
		PendingRollbacks: []node.PendingRollback{{Release: *two, To: one}},
	}}
	back, err := v.Rollback(t.Context(), RollbackRequest{})
	require.NoError(t, err)
	require.Equal(t, two.Ref(), back.From)
	require.Len(t, intents, 2)
	require.Equal(t, one.Ref(), intents[1].To)
}

func TestRollbackSkipsAReleaseThatWasRolledBackDuringTheRollout(t *testing.T) {
	one, two, three := appName("1.0", 1), appName("1.1", 2), appName("1.2", 3)
	for name, c := range map[string]node.SwarmComponent{"open": {Name: "app", Active: one}, "completed": {Name: "app", Active: three, Previous: one}} {
		v := &Operator{Status: &node.Status{Components: []node.SwarmComponent{c}, Quarantine: []node.ReleaseName{*two}}}
		require.Equal(t, one, v.Swarm().defaultTarget(&node.RolloutView{Component: "app", Release: *three, From: two}), name)
	}
}
