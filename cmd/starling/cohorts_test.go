package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// A field has 20 robots on two sites, of which r01 to r04 decide, and three are off.
func newField(t *testing.T, first operator.Selector, change func(*rollout.Plan)) (*view, *draftPlan, *node.Nodes) {
	v := &view{status: &node.Status{Swarm: "orchard", Order: &node.OrderView{Level: rollout.ChoiceLevel - 1}}, roster: &member.Roster{Format: 1, Swarm: "orchard", Epoch: 1}}
	all := &node.Nodes{}
	for i := range 20 {
		var key envelope.Key
		key[0] = byte(i + 1)
		m := member.Member{Index: member.Index(i), ID: member.ID(fmt.Sprintf("r%02d", i+1)), Key: key, Labels: map[string]string{"site": "yard"}}
		if i%2 == 0 {
			m.Labels["site"] = "hall"
		}
		v.roster.Members = append(v.roster.Members, m)
		w := node.NodeView{ID: m.ID, Index: m.Index, State: "alive"}
		if i == 7 || i == 11 || i == 18 {
			w.State = "left"
		}
		all.Nodes = append(all.Nodes, w)
		if i < 4 {
			v.status.Quorum.Voters = append(v.status.Quorum.Voters, node.Voter{ID: m.ID, Index: m.Index})
		}
	}
	rel := &manifest.Release{
		Format: manifest.ReleaseFormat, Component: "app", Version: "1.1", Counter: 2, Provenance: manifest.Sum(nil),
		Variants: []manifest.Variant{{Name: "all", Driver: "dirslot", Manifest: manifest.Sum(nil), ManifestBytes: 1}},
	}
	plan := rollout.DefaultPlan()
	plan.Swarm, plan.Release, plan.Created, plan.Expires = "orchard", rel.Ref(), 1, 1_000_000
	if change != nil {
		change(&plan)
	}
	x, err := rollout.NewExtract(&plan, rel, v.roster, order.RosterRef{Epoch: 1}, manifest.Sum(nil))
	require.NoError(t, err)
	return v, &draftPlan{plan: &plan, release: rel, extract: x, wish: selectionFlags{Selection: operator.Selection{Canaries: first}}}, all
}

// divide computes the stages of a draft.
func divide(t *testing.T, v *view, p *draftPlan, all *node.Nodes) {
	var err error
	p.preview, err = p.planner(t.Context(), v, all).Divide(p.plan, p.extract)
	require.NoError(t, err)
}

// Canaries of one model show little of another: the plan names those that no canary is like.
func TestAPlanNamesWhoNoCanaryIsLike(t *testing.T) {
	v, p, all := newField(t, operator.Selector{Names: []string{"r08"}}, func(p *rollout.Plan) { p.CanaryPermille, p.CanaryMin = 0, 1 })
	divide(t, v, p, all)
	require.Empty(t, p.unlikeCanaries(v.roster))
	v.roster.Members[4].Labels["model"], v.roster.Members[9].Labels["role"] = "mk2", "fire"
	require.Equal(t, []string{"r05", "r10"}, p.unlikeCanaries(v.roster))
}
