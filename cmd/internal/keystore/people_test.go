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

func TestRestoreRoles(t *testing.T) {
	thief, marshal := envelope.Key{9}, envelope.Key{8}
	sound := func() *People {
		p := withJob(t)
		p.Roles.Estop.Keys, p.Holders[marshal] = []envelope.Key{marshal, operatorKey}, "marshal"
		return p
	}
	robbed := func() *People {
		p := sound()
		for _, role := range p.Delegated() {
			*role = envelope.Keys{Keys: []envelope.Key{thief, jobKey, marshal}, Threshold: 2}
		}
		p.Holders[releaseKey] = "hidden"
		return p
	}
	for _, p := range []*People{sound(), robbed()} {
		p.RestoreRoles(sound(), nil, envelope.Key{})
		require.Equal(t, sound(), p)
	}

	p := robbed() // the laptop has saved the thief's roles
	p.RestoreRoles(robbed(), []string{"ci"}, operatorKey)
	require.True(t, p.IsJob(jobKey))
	require.Equal(t, envelope.Only(operatorKey), p.Roles.Genesis)
	require.Equal(t, sound().Roles.Plan, p.Roles.Plan)
}

func TestRemoveTakesAwayExactlyOneRole(t *testing.T) {
	release, err := RoleNamed(ReleaseRole)
	require.NoError(t, err)
	p := withJob(t)
	require.NoError(t, p.Remove(release, "ci"))
	require.False(t, p.HasRole(releaseKey))
	require.True(t, p.IsJob(jobKey))
	require.NoError(t, p.Remove(Roles[1], "ci"))
	require.False(t, p.HasRole(jobKey))
	require.ErrorContains(t, p.Remove(Roles[1], "ci"), "has no key")
	require.ErrorContains(t, p.Remove(Roles[0], "lee"), "the only holder")

	p = withJob(t)
	p.Owner = envelope.Keys{Keys: []envelope.Key{ownerKey, {9}}, Threshold: 2}
	require.ErrorContains(t, p.Remove(Roles[0], "lee"), "requires 2 signatures")
}
