package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// twoComponents returns a swarm that runs app 1.0 and models m1, with newer releases of both.
func twoComponents(t *testing.T) *rig {
	g := newRig(t, 10, 3, 1)
	g.at(ChoiceLevel)
	models := func(r *manifest.Release) { r.Component = "models" }
	for n, v := range []string{"1.0", "1.1", "1.2"} {
		g.release(v, uint64(n+1))
	}
	g.release("m1", 1, models)
	g.release("m2", 2, models)
	for _, v := range []string{"1.0", "m1"} {
		require.NoError(t, g.apply(g.startOf(v)))
		g.finish()
	}
	return g
}

func (g *rig) takeBack(id uint64, to string) error {
	in := Intent{Verb: VerbRollback, Rollout: id}
	if to != "" {
		in.To = g.releases[to].Ref()
	}
	return g.apply(&Decision{Kind: KindIntent, Intent: g.intent(in)})
}

// causeFor returns the cause of the target of robot i on the given version, under the current
// order.
func (g *rig) causeFor(i member.Index, version string) Cause {
	r := g.releases[version]
	return TargetFor(g.state.Order(), i, r.Component, r.Ref()).Cause
}

// Robots stay on the release of a replaced rollout. They roll back when the operator rolls back the
// replacement, even after its gate has failed or another component has been rolled out.
func TestReleaseOfAReplacedRolloutCanBeRolledBack(t *testing.T) {
	g := twoComponents(t)
	require.NoError(t, g.apply(g.startOf("1.1")))
	r := g.untilBatch(order.Wave)
	had := members(r.Opened)[0]
	_ = g.observe(g.commits(10, members(r.Opened)...)...)
	g.plan.Choose(Choice{Generation: 1, Replaces: r.ID})
	require.NoError(t, g.apply(g.startOf("1.2")))
	g.plan.Choose(Choice{})
	_ = g.advance()
	require.Equal(t, Stay, g.causeFor(had, "1.1"))

	word := g.fork(t)
	require.NoError(t, word.takeBack(r.ID+1, ""))
	require.Equal(t, GoingBack, word.causeFor(had, "1.1"), "everybody goes back")

	canary := members(g.state.Rollout.Open)[0]
	require.NoError(t, g.observe(g.health(canary, func(h *member.Health) { h.Phase, h.Result = member.Reverted, member.Failed })))
	g.pass(10)
	_ = g.advance()
	require.Equal(t, order.Reverted, g.state.Rollout.Status)
	require.Equal(t, Stay, g.causeFor(had, "1.1"), "one canary sends nobody back who does not run its release")
	require.NoError(t, g.apply(g.startOf("m2")))
	g.finish()
	require.NoError(t, g.takeBack(g.state.Rollouts, "1.0"))
	require.Equal(t, GoingBack, g.causeFor(had, "1.1"))
	require.Equal(t, "m2", g.state.component("models").Active.Version)
}

// The same applies to a partial rollout. The next full rollout supersedes its release.
func TestPartialRolloutCanBeRolledBack(t *testing.T) {
	g := twoComponents(t)
	g.plan.Choose(Choice{Generation: 1, Only: setOf(1, 2, 3, 4)})
	require.NoError(t, g.apply(g.startOf("1.1")))
	g.finish()
	g.plan.Choose(Choice{})
	require.NoError(t, g.apply(g.startOf("m2")))
	g.finish()
	require.Equal(t, Stay, g.causeFor(2, "1.1"))
	next := g.fork(t)
	require.NoError(t, g.takeBack(g.state.Rollouts, "1.0"))
	require.Equal(t, GoingBack, g.causeFor(2, "1.1"))

	require.NoError(t, next.apply(next.startOf("1.2")))
	next.finish()
	require.Empty(t, next.state.Kept)
	require.Equal(t, CatchingUp, next.causeFor(2, "1.1"))
}

// A partially installed release can be rolled out to all robots. An older one cannot until it is
// rolled back.
func TestPartialRolloutCanBeExtendedToAllRobots(t *testing.T) {
	g := twoComponents(t)
	g.plan.Choose(Choice{Generation: 1, Only: setOf(1, 2, 3, 4)})
	require.NoError(t, g.apply(g.startOf("1.2")))
	g.finish()
	g.plan.Choose(Choice{})
	require.ErrorIs(t, g.apply(g.startOf("1.1")), ErrForbidden)
	back := g.fork(t)
	require.NoError(t, g.apply(g.startOf("1.2")))
	g.finish()
	require.Equal(t, "1.2", g.state.component("app").Active.Version)
	require.Empty(t, g.state.Kept)

	require.NoError(t, back.takeBack(back.state.Rollouts, "1.0"))
	require.NoError(t, back.apply(back.startOf("1.1")))
}

// The ended rollout that orders show counts as the last one, even if a newer one ended before it.
func TestRollbackByRolloutID(t *testing.T) {
	g := twoComponents(t)
	g.plan.SoakGate.SoakSeconds = 90_000
	require.NoError(t, g.apply(g.startOf("1.1")))
	g.plan.SoakGate.SoakSeconds = 0
	require.NoError(t, g.apply(g.startOf("m2")))
	for n := 0; g.state.live(); n++ {
		require.Less(t, n, 1000)
		g.pass(300)
		for _, r := range g.state.unfinishedRollouts() {
			_ = g.observe(g.commitsOf(r, uint32(300*n), members(r.Opened)...)...)
		}
		_ = g.advance()
	}
	r := g.state.Rollout
	require.Less(t, r.ID, g.state.Rollouts)
	require.NoError(t, g.takeBack(r.ID, ""))
	require.Equal(t, "1.0", g.state.component("app").Active.Version)
}

// Robots have left the partial release for the active one, so it does not prevent a downgrade.
func TestDowngradeBelowASupersededPartialRelease(t *testing.T) {
	g := newRig(t, 3, 1, 1)
	g.at(RecoveryLevel)
	first := g.installed("app", "1.0", 1)
	g.plan.Choose(Choice{Generation: 1, Only: setOf(1)})
	g.installed("app", "1.1", 2)
	g.plan.Choose(Choice{})
	g.installed("app", "1.2", 3, func(r *manifest.Release) { r.Fallbacks = []manifest.Ref{first} })
	require.NotEmpty(t, g.state.Kept)
	require.NoError(t, g.apply(g.startOf("1.0")))
}
