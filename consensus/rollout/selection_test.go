package rollout

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestSelectedRobotsCatchUp(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(IntermittentLevel)
	ship := func(version string, counter uint64, only ...member.Index) {
		g.release(version, counter)
		if g.plan.Choose(Choice{}); len(only) > 0 {
			g.plan.Choose(Choice{Generation: 1, Only: setOf(only...)})
		}
		require.NoError(t, g.apply(g.startOf(version)))
		g.finish()
	}
	rollBack := func() {
		require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: g.state.Rollouts})}))
	}
	// target returns the version that a robot installs if it has been off since release 1.
	target := func(robot member.Index) string {
		return g.state.Selections.Target(g.state.Order(), robot, "app", g.releases["1"].Ref()).Release.Version
	}

	ship("1", 1)
	ship("north", 2, 4, 5)
	require.Equal(t, "north", Selections(nil).Target(g.state.Order(), 4, "app", manifest.Ref{}).Release.Version, "the order alone proves the newest selection")
	ship("south", 3, 5, 6)
	require.Equal(t, []string{"north", "south", "south", ""}, []string{target(4), target(5), target(6), target(7)})
	require.Equal(t, Stay, g.state.Selections.Target(g.state.Order(), 4, "app", g.releases["south"].Ref()).Cause, "a selection never downgrades")

	rollBack()
	require.Equal(t, []string{"north", "", ""}, []string{target(4), target(5), target(6)})

	outdated := g.state.Selections
	ship("all", 4)
	require.Equal(t, "all", outdated.Target(g.state.Order(), 4, "app", g.releases["1"].Ref()).Release.Version)
	rollBack()
	require.Empty(t, target(4), "the selection ended when a newer release became active")
}

// A robot may hold selections from before a rollback, so only the order shows that the release is blocked.
func TestSelectedRobotDoesNotCatchUpWithABlockedRelease(t *testing.T) {
	active, partial := ref("1", 1), ref("2", 2)
	selections := Selections{{Component: "app", Release: partial, Robots: setOf(4)}}
	o := &order.Order{Components: []order.Component{{Name: "app", Active: active}}}
	require.Equal(t, partial, selections.Target(o, 4, "app", active).Release)

	o.Quarantine = []manifest.Digest{partial.Digest}
	_, selected := selections.For(o, 4, "app")
	require.False(t, selected)
	require.Equal(t, Stay, selections.Target(o, 4, "app", active).Cause)
}

func TestOnlyTheNewestSelectionAfterTheActiveReleaseCounts(t *testing.T) {
	selections := Selections{{Component: "app", Release: ref("3", 3), Robots: setOf(4)}, {Component: "app", Release: ref("2", 2), Robots: setOf(4)}}
	o := &order.Order{Components: []order.Component{{Name: "app", Active: ref("1", 1)}}}
	release, _ := selections.For(o, 4, "app")
	require.Equal(t, ref("3", 3), release)

	o.Components[0].Active = ref("4", 4)
	_, selected := selections.For(o, 4, "app")
	require.False(t, selected)
}

func TestFailedTriesEndNoOtherSelection(t *testing.T) {
	g := newRig(t, 10, 4, 1)
	g.at(ApartLevel)
	for i, version := range []string{"all", "north", "south"} {
		g.release(version, uint64(i+1))
		if g.plan.Choose(Choice{}); i > 0 {
			g.plan.Choose(Choice{Generation: 1, Only: setOf(member.Index(4 + i))})
		}
		require.NoError(t, g.apply(g.startOf(version)))
		g.finish()
	}
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: g.state.Rollouts})}))
	north, south := g.releases["north"].Ref(), g.releases["south"].Ref()
	for n := range uint64(maxBlocked + 1) {
		g.state.quarantine("app", ref(fmt.Sprint("try", n), 10+n))
		o := g.state.Order()
		require.Equal(t, Stay, g.state.Selections.Target(o, 5, "app", north).Cause)
		require.Equal(t, north, g.state.Selections.Target(o, 5, "app", g.releases["all"].Ref()).Release)
		require.True(t, g.state.Keeps(north.Digest))
		require.False(t, g.state.Keeps(south.Digest), "even if the voters have forgotten its block")
		require.True(t, o.Quarantined(south.Digest) || OmitsBlocks(o))
	}
}
