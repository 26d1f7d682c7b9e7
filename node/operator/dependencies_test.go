package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// The plan names the robots that will wait for another component, and the remedy. Robots that can
// switch are scheduled before them.
func TestPlanNamesRobotsWithUnmetNeeds(t *testing.T) {
	v, p, all := newField(t, Selector{}, nil)
	p.Release.Needs = []manifest.Need{{Component: "models", Counter: 21}}
	runs := func(i int, component string, counter uint64) {
		all.Nodes[i].Reports = append(all.Nodes[i].Reports, node.ReportView{Component: component, Running: &node.ReleaseName{Counter: counter}})
	}
	for i := range all.Nodes {
		all.Nodes[i].Role = "robot"
		runs(i, "app", 1)
		switch i {
		case 4, 5:
			runs(i, "models", 20)
		case 6: // does not have the component
		default:
			runs(i, "models", 21+uint64(i))
		}
	}
	said := func() []string {
		p.unmet, p.unready, p.stuck = unmetNeeds(v, p.Release, all, manifest.Ref{})
		divide(t, v, p, all)
		require.NoError(t, checkNeedsSatisfiable(v, p))
		for _, i := range []int{4, 5, 6} {
			require.False(t, p.Preview.Canaries.Has(i), "a canary that waits would keep everybody waiting")
		}
		return p.Warnings(v)
	}
	require.Subset(t, said(), []string{
		"app 1.1 needs models with release counter 21, and will not be installed on r05 r06 until that dependency is met; ship models first: starling ship PATH --component models --version V",
		"app 1.1 needs models with release counter 21, and cannot run on r07, where component models is not configured",
	})
	v.Status.Components = []node.SwarmComponent{{Name: "models", Active: &node.ReleaseName{Version: "2.1", Counter: 21, Digest: manifest.Sum(nil)}}}
	require.Contains(t, said(), "app 1.1 needs models with release counter 21, and will not be installed on r05 r06 until that dependency has been updated there")

	// While another rollout delivers the dependency, this rollout would end before those robots can
	// switch.
	v.Status.Components, v.Status.Beside = nil, []node.RolloutView{{ID: 7, Component: "models", Release: node.ReleaseName{Counter: 21}}}
	said()
	err := checkNeedsDelivered(v, p)
	require.ErrorContains(t, err, "app 1.1 needs models with release counter 21, which rollout 7 has not installed on r05 r06 yet")
	require.Equal(t, "use --only to select robots that have the dependency, or try again after: starling rollout wait 7", api.ProblemOf(err).Next)
	level := v.Status.Order.Level
	v.Status.Order.Level = rollout.IntermittentLevel // the rollout waits instead
	p.unmet, p.unready, _ = unmetNeeds(v, p.Release, all, manifest.Ref{})
	require.NoError(t, checkNeedsDelivered(v, p))
	require.Equal(t, []int{6}, p.unready.All(), "only the robot without the component")
	v.Status.Beside, v.Status.Order.Level = nil, level

	// A rollout in which no robot can update is rejected.
	v.Status.Components = nil
	for i := range all.Nodes {
		all.Nodes[i].Reports = nil
	}
	p.unmet, p.unready, p.stuck = unmetNeeds(v, p.Release, all, manifest.Ref{})
	err = checkNeedsSatisfiable(v, p)
	require.ErrorContains(t, err, "no robot can install app 1.1 now: the release needs models with release counter 21, which is missing on r01 r02 r03")
	require.Equal(t, "ship models first: starling ship PATH --component models --version V", api.ProblemOf(err).Next)
}

// A robot without the component can never install its release. A component that no robot has is
// probably a typo.
func TestPlanNamesRobotsWithoutTheComponent(t *testing.T) {
	v, p, all := newField(t, Selector{}, nil)
	for i := range all.Nodes {
		all.Nodes[i].Role = "robot"
		has := "app"
		if i == 5 || i == 6 {
			has = "maps"
		}
		all.Nodes[i].Reports = []node.ReportView{{Component: has}} // nothing is installed yet
	}
	p.unmet, p.unready, p.stuck = unmetNeeds(v, p.Release, all, manifest.Ref{})
	divide(t, v, p, all)
	require.NoError(t, checkNeedsSatisfiable(v, p))
	require.False(t, p.Preview.Canaries.Has(5) || p.Preview.Canaries.Has(6), "a canary that cannot switch would keep everybody waiting")
	require.Contains(t, p.Warnings(v), "component app is not configured on r06 r07, which will delay the rollout; exclude these robots (--only, or variants), or add the component to the robots: build or ship the release with --add")
	p.unmet = restrictToRobots(p.unmet, []string{"r01", "r07"})
	require.Equal(t, []string{"r07"}, p.unmet[0].without, "the others do not take part")
	require.Empty(t, restrictToRobots(p.unmet, []string{"r01"}))

	for i := range all.Nodes {
		all.Nodes[i].Reports[0].Component = "maps"
	}
	p.unmet, p.unready, p.stuck = unmetNeeds(v, p.Release, all, manifest.Ref{})
	require.ErrorContains(t, checkNeedsSatisfiable(v, p), "no robot can install app 1.1 now: component app is not configured on r01 r02 r03")
}

// A robot sends one report for each component, so for a moment after its restart only some are known.
func TestAnAwaitedReportIsNoMissingComponent(t *testing.T) {
	v, p, all := newField(t, Selector{}, nil)
	p.Release.Needs = []manifest.Need{{Component: "models", Counter: 21}}
	v.Status.Components = []node.SwarmComponent{{Name: "models", Active: &node.ReleaseName{Version: "2.1", Counter: 21, Digest: manifest.Sum(nil)}}}
	for i := range all.Nodes {
		all.Nodes[i].Role = "robot"
		all.Nodes[i].Reports, all.Nodes[i].AwaitedReports = []node.ReportView{{Component: "system"}}, []string{"app", "models"}
	}
	all.Nodes[6].AwaitedReports = []string{"models"}
	p.unmet, p.unready, p.stuck = unmetNeeds(v, p.Release, all, manifest.Ref{})
	divide(t, v, p, all)
	require.NoError(t, checkNeedsSatisfiable(v, p))
	require.Equal(t, []unmetNeed{{need: manifest.Need{Component: "app"}, without: []string{"r07"}}}, p.unmet)
}

// Older versions of Starling cannot read a release with dependencies.
func TestNeedsTakeAFeatureLevel(t *testing.T) {
	s := &node.Status{Swarm: "orchard", Order: &node.OrderView{Level: rollout.ChoiceLevel - 1}}
	require.NoError(t, (&Operator{Status: s}).CheckNeeds(t.Context(), 0))
	err := (&Operator{Status: s}).CheckNeeds(t.Context(), 1)
	require.ErrorContains(t, err, "requires feature level 3, but swarm orchard is at level 2")
	require.Equal(t, api.Refused, api.ProblemOf(err).Code)
	s.Order.Level++
	require.NoError(t, (&Operator{Status: s}).CheckNeeds(t.Context(), 1))
}
