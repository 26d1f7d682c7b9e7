package keystore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
)

var ownerKey, operatorKey, jobKey, releaseKey = envelope.Key{1}, envelope.Key{2}, envelope.Key{3}, envelope.Key{4}

// withJob returns the keys of a swarm with one person and one CI job.
func withJob(t *testing.T) *People {
	p := &People{trust.Keyring{Owner: envelope.Only(ownerKey), Holders: map[envelope.Key]string{ownerKey: "lee"}}}
	require.NoError(t, p.Add(Roles[1], "lee", operatorKey))
	require.NoError(t, p.AddJob("ci", jobKey))
	require.NoError(t, p.AddReleaseKey("ci", releaseKey))
	return p
}

func TestJobGetsOnlyThePlanRole(t *testing.T) {
	p := withJob(t)
	require.Equal(t, []envelope.Key{operatorKey, jobKey}, p.Roles.Plan.Keys)
	for _, role := range p.Delegated()[1:] {
		require.Equal(t, envelope.Only(operatorKey), *role)
	}
	require.Equal(t, envelope.Only(ownerKey), p.Owner)
	require.NoError(t, p.AddReleaseKey("ci", releaseKey), "a new credential may keep the release key")
}

func TestReleaseKeyHasNoOtherRole(t *testing.T) {
	p := withJob(t)
	require.Error(t, p.Add(Roles[0], "ci", releaseKey))
	require.ErrorContains(t, p.Add(Roles[2], "ci", releaseKey), "cannot have any other role")
	require.ErrorContains(t, p.AddReleaseKey("lee", operatorKey), "cannot have any other role")
	p.Owner.Threshold = 2
	require.ErrorContains(t, p.AddReleaseKey("nightly", envelope.Key{5}), "requires the signatures of 2 owners")
}

func TestRemoveNonOperators(t *testing.T) {
	p, thief := withJob(t), envelope.Key{9}
	for _, role := range p.Delegated()[:3] {
		role.Keys = append(role.Keys, thief)
	}
	p.RemoveNonOperators()
	require.Equal(t, withJob(t), p)
}
