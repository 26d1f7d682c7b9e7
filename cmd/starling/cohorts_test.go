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
)

// A field has 20 robots on two sites, of which r01 to r04 decide, and three are off.
func newField(t *testing.T, first canaries, change func(*rollout.Plan)) (*view, *draftPlan, *node.Nodes) {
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
	return v, &draftPlan{plan: &plan, release: rel, extract: x, wish: wishes{first: first}}, all
}

// Robots that are off come last: a canary that is off would keep everybody waiting.
func TestRobotsThatAreOffComeLast(t *testing.T) {
	for range 20 {
		v, p, all := newField(t, canaries{}, nil)
		require.NoError(t, p.divide(v, all))
		late := lateness(p.preview, offNow(all, "app"))
		require.Zero(t, late[0], "a canary")
		require.Zero(t, late[1], "the first wave")
		again, err := rollout.NewPreview(p.plan, p.extract, v.electorate())
		require.NoError(t, err)
		require.Equal(t, p.preview, again, "the swarm makes the same of the plan")
	}
}

func TestCanariesMayBeNamed(t *testing.T) {
	named := func(first string, n uint16) (*draftPlan, *view, error) {
		c, invalid := parseCanaries(first)
		require.NoError(t, invalid)
		v, p, all := newField(t, c, func(p *rollout.Plan) { p.CanaryPermille, p.CanaryMin = 0, n })
		return p, v, p.divide(v, all)
	}
	p, v, err := named("r12, r08", 2) // both are off: whoever names them knows why
	require.NoError(t, err)
	require.Equal(t, []string{"r08", "r12"}, v.roster.Names(p.preview.Canaries))
	p, v, err = named("site=yard", 3)
	require.NoError(t, err)
	for _, i := range p.preview.Canaries.All() {
		require.Equal(t, "yard", v.roster.Members[i].Labels["site"])
	}
	for first, want := range map[string]string{
		"r99":       "no robot is called r99",
		"r02":       "robots that decide for the swarm go after the others",
		"site=moon": "no robot has this label",
	} {
		_, _, err := named(first, 1)
		require.ErrorContains(t, err, want, first)
	}
	for _, share := range []string{"5%", "5", "", "2.5 %"} {
		c, err := parseCanaries(share)
		require.NoError(t, err)
		require.True(t, c.anybody(), share)
	}
}

// Four robots make no use of four waves, and people count those that there are.
func TestWavesAreCountedWithoutHoles(t *testing.T) {
	v, p, all := newField(t, canaries{}, func(p *rollout.Plan) { p.Waves = []uint16{10, 20, 30, 600, 1000} })
	require.NoError(t, p.divide(v, all))
	require.Equal(t, []uint16{10, 600, 1000}, p.plan.Waves)
	wave := uint8(0)
	for _, s := range p.preview.Stages {
		if s.Stage == order.Wave {
			wave++
			require.Equal(t, wave, s.Wave)
		}
	}
	require.EqualValues(t, 3, wave)
}

// Canaries of one model show little of another: the plan names those that no canary is like.
func TestAPlanNamesWhoNoCanaryIsLike(t *testing.T) {
	c, invalid := parseCanaries("r08")
	require.NoError(t, invalid)
	v, p, all := newField(t, c, func(p *rollout.Plan) { p.CanaryPermille, p.CanaryMin = 0, 1 })
	require.NoError(t, p.divide(v, all))
	require.Empty(t, p.unlikeCanaries(v.roster))
	v.roster.Members[4].Labels["model"], v.roster.Members[9].Labels["role"] = "mk2", "fire"
	require.Equal(t, []string{"r05", "r10"}, p.unlikeCanaries(v.roster))
}
