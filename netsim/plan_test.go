package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario"
)

func TestEmptyPlanEqualsTheDefaultPlan(t *testing.T) {
	s, err := scenario.Parse("x", []byte("name: x\nabout: x\nduration: 2d\nfleet: [{name: r}]\nreleases: [{version: a}, {version: b}]\nstory: [{ship: {version: b}}]"))
	require.NoError(t, err)
	w, _ := aWorld(t, scenario.Expect{})
	p, err := w.plan(w.releases[1], s.Story[0].Ship)
	require.NoError(t, err)
	want := rollout.DefaultPlan()
	want.Release, want.Created, want.Expires, want.Seed = p.Release, p.Created, p.Expires, p.Seed
	require.Equal(t, &want, p)
	require.Empty(t, planFlags(p))
}
