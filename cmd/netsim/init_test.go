package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

func TestScenarioIsDerivedFromALiveSwarm(t *testing.T) {
	picker := map[string]string{"model": "Picker 2", "site": "hall 1"}
	l := liveSwarm{
		status: &node.Status{Swarm: "orchard", Transfer: node.Transfer{Profile: "mesh", Measured: []node.LinkRate{{Member: "a", Up: 250_000}, {Member: "c", Up: 125_000}}}},
		members: []node.NodeView{
			{ID: "op", Role: "operator", State: "alive"}, {ID: "shed", Role: "base", State: "alive", Voter: true},
			{ID: "a", Role: "robot", State: "alive", Labels: picker}, {ID: "b", Role: "robot", State: "dead", Labels: picker},
			{ID: "c", Role: "robot", State: "alive", Labels: map[string]string{"model": "4x4"}}, {ID: "stolen", Role: "robot", Revoked: true},
		},
		newest: &manifest.Release{Component: "app", Version: "3", Variants: []manifest.Variant{
			{Match: map[string]string{"model": "4x4"}, Bytes: 1<<20 - 1}, {Match: map[string]string{"model": "Picker 2"}, Bytes: 2<<20 - 1},
		}},
	}
	text, err := l.scenario()
	require.NoError(t, err)
	s, err := scenario.Parse("init", text)
	require.NoError(t, err)
	require.Contains(t, string(text), "# Group picker_2.1: a b.\n")
	require.Len(t, s.Machines(), 5)
	g := s.Fleet[0]
	require.Equal(t, []any{"wifi-mesh", "hall 1", scenario.Rate(2e6), scenario.Rate(1e6)}, []any{g.Radio, g.Labels["site"], g.Up, s.Fleet[1].Up})
	require.EqualValues(t, 2<<20, s.Releases[1].Bytes(g.Model))
	require.Equal(t, "picker_2.1-2", s.Faults[0].Pick.String())
	require.Equal(t, "base-1", s.World.Voters.Prefer.String())

	l.members = l.members[:2]
	_, err = l.scenario()
	require.ErrorContains(t, err, "no robots yet")
}
