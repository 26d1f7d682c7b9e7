package fleetconfig_test

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

// siteDocument returns a sealed document with values for the site north, and its two robots.
func siteDocument(t *testing.T) (*fleetconfig.Document, []member.Member) {
	key := func() envelope.Key {
		_, k, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		return envelope.KeyOf(k)
	}
	secret, err := fleetconfig.NewSecret("hunter2", []envelope.Key{key()})
	require.NoError(t, err)
	north := fleetconfig.Scope{Labels: map[string]string{"site": "north"}}
	robots := []member.Member{{ID: "r1", Key: key(), Labels: map[string]string{"site": "north"}}, {ID: "r2", Key: key()}}
	d, err := fleetconfig.New([]fleetconfig.Entry{
		{Name: "MAP", Value: "yard"}, {Name: "MAP", Value: "lab", Robot: "r1", Component: "nav"},
		{Name: "MAP", Value: "hall", Scope: north}, {Name: "KEY", Secret: secret, Scope: north},
	}, robots)
	require.NoError(t, err)
	require.NoError(t, d.Seal(func(*fleetconfig.Secret) (string, error) { return "hunter2", nil }))
	return d, robots
}

func TestExplainOrdersTheSourcesByPrecedence(t *testing.T) {
	d, robots := siteDocument(t)
	require.Equal(t, []fleetconfig.Variable{
		{Name: "KEY", Origins: []fleetconfig.Origin{{Source: "label site=north", Secret: true}}},
		{Name: "MAP", Origins: []fleetconfig.Origin{{Source: "robot r1, component nav", Value: "lab"}, {Source: "label site=north", Value: "hall"}, {Source: "fleet", Value: "yard"}}},
	}, d.Explain(fleetconfig.RobotOf(&robots[0]), "nav"))
	require.True(t, d.Explain(fleetconfig.Robot{Name: "r3", Labels: robots[0].Labels}, "nav")[0].Unsealed)
}

func TestOutdatedNamesOnlyRobotsWhoseValuesWouldDiffer(t *testing.T) {
	d, robots := siteDocument(t)
	robots[1].Labels = map[string]string{"site": "south"}
	require.Empty(t, d.Outdated(robots))
	robots[0].ID, robots[1].Labels["site"] = "r9", "north"
	require.Equal(t, []string{"r9", "r2"}, d.Outdated(robots))
}
