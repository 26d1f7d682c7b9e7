package operator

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
	"github.com/starling-swarm/starling/node/api"
)

// newField returns a swarm of 20 robots on two sites. r01 to r04 are voters, and three robots are
// offline.
func newField(t *testing.T, first Selector, change func(*rollout.Plan)) (*Operator, *Draft, *node.Nodes) {
	v := &Operator{Status: &node.Status{Swarm: "orchard", Order: &node.OrderView{Level: rollout.ChoiceLevel - 1}}, Roster: &member.Roster{Format: 1, Swarm: "orchard", Epoch: 1}}
	all := &node.Nodes{}
	for i := range 20 {
		var key envelope.Key
		key[0] = byte(i + 1)
		m := member.Member{Index: member.Index(i), ID: member.ID(fmt.Sprintf("r%02d", i+1)), Key: key, Labels: map[string]string{"site": "yard"}}
		if i%2 == 0 {
			m.Labels["site"] = "hall"
		}
		v.Roster.Members = append(v.Roster.Members, m)
		w := node.NodeView{ID: m.ID, Index: m.Index, State: "alive"}
		if i == 7 || i == 11 || i == 18 {
			w.State = "left"
		}
		all.Nodes = append(all.Nodes, w)
		if i < 4 {
			v.Status.Quorum.Voters = append(v.Status.Quorum.Voters, node.Voter{ID: m.ID, Index: m.Index})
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
	x, err := rollout.NewExtract(&plan, rel, v.Roster, order.RosterRef{Epoch: 1}, manifest.Sum(nil))
	require.NoError(t, err)
	return v, &Draft{Plan: &plan, Release: rel, extract: x, selection: Selection{Canaries: first}}, all
}

// divide computes the stages of a draft.
func divide(t *testing.T, v *Operator, p *Draft, all *node.Nodes) {
	var err error
	p.Preview, err = p.planner(t.Context(), v, all).Divide(p.Plan, p.extract)
	require.NoError(t, err)
}

// A canary gives little evidence for other models, so the plan names the robots that match no
// canary.
func TestPlanNamesRobotsUnlikeEveryCanary(t *testing.T) {
	v, p, all := newField(t, Selector{Names: []string{"r08"}}, func(p *rollout.Plan) { p.CanaryPermille, p.CanaryMin = 0, 1 })
	divide(t, v, p, all)
	require.Empty(t, p.unlikeCanaries(v.Roster))
	v.Roster.Members[4].Labels["model"], v.Roster.Members[9].Labels["role"] = "mk2", "fire"
	require.Equal(t, []string{"r05", "r10"}, p.unlikeCanaries(v.Roster))
}

// A plan that a swarm of twelve robots cannot satisfy is rejected, and the error gives the numbers.
func TestPlansThatDoNotFitAreRefused(t *testing.T) {
	r := &member.Roster{Members: []member.Member{{Index: 0, Role: member.Operator}, {Index: 1, Labels: map[string]string{"model": "mk1"}}, {Index: 2, Labels: map[string]string{"site": "north"}}}}
	for _, tt := range []struct {
		name string
		plan rollout.Plan
		want string // empty if the plan is accepted
	}{
		{"a plan that fits", rollout.Plan{CanaryMin: 12}, ""},
		{"as many canaries as there may be failures", rollout.Plan{CanaryMin: 2, CanaryGate: rollout.Gate{MaxFailures: 2}}, "--canary-max-failures 2: must be lower than the number of canaries (2)"},
		{"more canaries than robots", rollout.Plan{CanaryMin: 50}, "--canary-min 50: the rollout has only 12 robots"},
		{"a floor that nobody stands on", rollout.Plan{Floors: []rollout.Floor{{Label: "modle", Value: "mk1", MinAvailable: 2}}}, "--floor modle=mk1:2: no robot has this label (labels in use: model=mk1 site=north)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := &Draft{Plan: &tt.plan, Preview: &rollout.Preview{Robots: 12, Canaries: member.Set(nil).With(1).With(2)}}
			p.extract.Floors = make([]member.Set, len(tt.plan.Floors))
			err := checkFitsSwarm(&Operator{Roster: r}, p)
			if tt.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, tt.want)
			require.Equal(t, api.Usage, api.ProblemOf(err).Code)
		})
	}
}

// A downgrade is allowed only to a fallback of the active release.
func TestDowngradeIsAllowedOnlyToAFallback(t *testing.T) {
	old := &manifest.Release{Component: "app", Version: "1.0", Counter: 1}
	mid := &manifest.Release{Component: "app", Version: "1.1", Counter: 2}
	active := &manifest.Release{Component: "app", Version: "1.2", Counter: 3}
	require.ErrorContains(t, checkFallback(active, old), "app 1.0 is older than the active release 1.2, which has no fallback releases")
	active.Fallbacks = []manifest.Ref{mid.Ref()}
	require.NoError(t, checkFallback(active, mid))
	err := checkFallback(active, old)
	require.ErrorContains(t, err, "can roll back only to 1.1")
	p := api.ProblemOf(err)
	require.Equal(t, api.Refused, p.Code)
	require.Contains(t, p.Next, "with a new --version")
}

func TestFactsThatDifferFromEveryCanaryCauseAWarning(t *testing.T) {
	of := func(kernel, firmware string) map[string]string {
		return map[string]string{"kernel": kernel, "firmware": firmware}
	}
	facts := &node.Facts{Robots: map[member.ID]map[string]string{
		"c1": of("6.1", "a"), "c2": of("6.6", "b"), "like": of("6.6", "b"), "part": {"kernel": "6.1"},
		"r11": of("5.4", "b"), "r12": of("6.1", "c"), "r13": of("6.1", "c"), "r14": of("1", "a"), "r15": of("2", "a"),
	}}
	require.Equal(t, []string{
		`r11 differs from every canary: kernel is "5.4", but "6.6" on c2; consider adding this robot to --canary`,
		`r12 r13 differ from every canary: firmware is "c", but "a" on c1; consider adding one of these robots to --canary`,
	}, factMismatchWarnings(facts, []string{"c2", "c1"}, []string{"like", "part", "silent", "r13", "r12", "r11"}))
	many := factMismatchWarnings(facts, []string{"c1", "c3"}, []string{"r11", "r12", "r14", "r15"})
	require.Len(t, many, maxFactWarnings+1)
	require.Contains(t, many[0], "differs from every canary that responded (c3 did not)")
	require.Contains(t, many[maxFactWarnings], "more robots differ from every canary: r15")
	require.Empty(t, factMismatchWarnings(facts, []string{"c3"}, []string{"r11"}), "nothing is known of the canary")
}

// A robot below the feature level that guarantees support for pins may update despite its pin.
func TestRobotsBelowThePinLevelAreListed(t *testing.T) {
	all := &node.Nodes{Nodes: []node.NodeView{
		{ID: "r01", Index: 1, Level: 2},
		{ID: "r02", Index: 2, Level: 3},
		{ID: "r03", Index: 3}, // has not reported its level
		{ID: "r04", Index: 4, Level: 2},
	}}
	pinned := member.Set(nil).With(1).With(2).With(3)
	require.Equal(t, []int{1}, robotsIgnoringPins(pinned, all).All())
}
