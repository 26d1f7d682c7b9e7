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

// The node discards unpublished trust metadata if another operator publishes first. A removed key would
// then be valid again, so the removal must not succeed while it is only stored.
func TestOnlyAMergeSucceedsWithoutAQuorum(t *testing.T) {
	owner, now := newTestKey(1), time.Now()
	keys, public := []ed25519.PrivateKey{owner}, []envelope.Key{envelope.KeyOf(owner)}
	signers := trust.Signers{Owner: keys, Operator: keys}
	sign := func(base *trust.Set, c trust.Change, at time.Time) *trust.Bundle {
		draft, err := trust.Draft(base.Bundle(), c, at)
		require.NoError(t, err)
		draft, err = trust.CoSign(draft, trust.Signers{Owner: keys}, at)
		require.NoError(t, err)
		return draft
	}
	withReleaseKey := func(base *trust.Set, key byte, at time.Time) *trust.Set {
		c := trust.Change{Keyring: base.Keyring()}
		c.Release = append(c.Release, envelope.KeyOf(newTestKey(key)))
		b, err := trust.Finish(base, sign(base, c, at), signers, at)
		require.NoError(t, err)
		s, err := trust.Open(base.Root(), b, base.Bundle(), time.Time{})
		require.NoError(t, err)
		return s
	}
	b, err := trust.Init(public, 1, public, signers, now.Add(-3*time.Hour))
	require.NoError(t, err)
	first, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	branch, current := withReleaseKey(first, 3, now.Add(-2*time.Hour)), withReleaseKey(first, 4, now.Add(-time.Hour))
	roster := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), &member.Roster{
		Format: member.RosterFormat, Swarm: "orchard", Epoch: 1,
		Members: []member.Member{{ID: "laptop", Key: envelope.KeyOf(newTestKey(2)), Role: member.Operator, JoinedAt: 1, Labels: map[string]string{PersonLabel: "laptop"}}},
	}).Sign(owner).Encode()

	stored := 0
	v := &Operator{Client: api.Dial(agentServing(t, func(w http.ResponseWriter, q *http.Request) {
		var out any
		switch q.Method + " " + q.URL.Path {
		case "GET /v1/status":
			out = node.Status{
				Swarm: "orchard", Joined: true, TrustRoot: first.Root(), Order: &node.OrderView{}, Self: node.Self{Operator: true},
				Warnings: []node.Warning{{Code: "merge_unsigned"}},
			}
		case "GET /v1/trust":
			out = current.Bundle().Encode()
		case "GET /v1/roster":
			out = roster
		case "POST /v1/catch-up":
			out = node.Knowledge{Branches: [][]byte{branch.Bundle().Encode()}}
		case "POST /v1/trust":
			stored++
			out = api.Outcome{Schema: api.DoneSchema}
		default:
			out = api.ProblemOf(node.ErrNoQuorum)
			w.WriteHeader(api.NoQuorum.Info().HTTP)
		}
		if data, raw := out.([]byte); raw {
			_, err := w.Write(data)
			require.NoError(t, err)
			return
		}
		require.NoError(t, json.NewEncoder(w).Encode(out))
	}))}
	defer v.Client.Close()
	require.NoError(t, v.Refresh(t.Context()))
	apply := func(c trust.Change) (*KeyChangeEffects, error) {
		return (&KeyChange{Operator: v, Keyring: c.Keyring, OwnNode: v.Roster.Members[0].Key}).Apply(t.Context(), sign(current, c, now), keys, now)
	}

	removal := trust.Change{Keyring: current.Keyring()}
	removal.Release = nil
	_, err = apply(removal)
	require.Error(t, err)
	require.Equal(t, api.NoQuorum, api.ProblemOf(err).Code)
	require.Zero(t, stored)

	merge, _, err := v.DraftMerge(t.Context(), now)
	require.NoError(t, err)
	effects, err := apply(*merge)
	require.NoError(t, err)
	require.True(t, effects.Pending)
	require.Equal(t, 1, stored)
}
