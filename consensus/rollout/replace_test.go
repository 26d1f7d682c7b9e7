package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// onTrial makes robots report that they are on trial with r's release.
func (g *rig) onTrial(r *Rollout, robots member.Set) {
	for _, i := range members(robots) {
		require.NoError(g.t, g.observe(g.healthOf(r, i, func(h *member.Health) { h.Phase, h.Running = member.Trial, h.Release })))
	}
}

// untilBatch advances until a batch of the given stage is open.
func (g *rig) untilBatch(stage order.Stage) *Rollout {
	for range 100 {
		r := g.state.Rollout
		if r.Stage == stage && len(r.Open) > 0 {
			return r
		}
		g.pass(300)
		_ = g.observe(g.commits(1<<20, members(r.Opened)...)...)
		_ = g.advance()
	}
	g.t.Fatalf("no batch: %s", Explain(g.state.Order()))
	return nil
}

// Robots that are switching for a replaced rollout count towards the new rollout's batches.
// Otherwise more robots would be out of service than either plan allows.
func TestReplacedWhileRobotsSwitch(t *testing.T) {
	g := newRig(t, 16, 3, 1)
	g.at(ChoiceLevel)
	for n, v := range []string{"1.0", "1.1", "1.2"} {
		g.release(v, uint64(n+1))
	}
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.finish()
	g.plan.BatchPermille, g.plan.BatchMax = 0, 3
	require.NoError(t, g.apply(g.startOf("1.1")))
	r := g.untilBatch(order.Wave)
	trying := r.Open
	g.onTrial(r, trying)
	g.plan.Choose(Choice{Generation: 1, Replaces: r.ID})
	require.NoError(t, g.apply(g.startOf("1.2")))
	_ = g.advance()
	require.EqualValues(t, 3, g.state.Rollout.ID)
	require.Empty(t, g.state.Rollout.Open, "three are switching, and three may")
	require.ErrorIs(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbResume, Rollout: r.ID})}), ErrNoRollout, "it is over for people")

	f := g.fork(t)
	require.NoError(t, f.apply(&Decision{Kind: KindIntent, Intent: f.intent(Intent{Verb: VerbRollback, Rollout: 3})}))
	_ = f.advance()
	require.True(t, f.state.Rollout.Status.Final())
	for range 10 {
		f.now += 300
		_ = f.advance()
	}
	require.False(t, f.state.live(), "nobody is heard of any more, and nothing is left to watch")

	one, rest := members(trying)[0], members(trying)[1:]
	require.NoError(t, g.observe(g.healthOf(r, one, func(h *member.Health) { h.Phase, h.Result = member.Reverted, member.Failed })), "it gave up its trial")
	g.pass(10)
	_ = g.advance()
	require.Equal(t, 1, g.state.Rollout.Open.Count())
	require.False(t, g.state.quarantined(r.Plan.Release.Digest), "what was replaced is not judged any more")
	before := g.state.Clone()
	require.NoError(t, g.observe(g.commitsOf(r, 0, rest...)...))
	require.Empty(t, g.state.Beside, "nobody switches for it")
	require.Equal(t, before.OrderIndex, g.state.OrderIndex, "orders do not tell")
	require.True(t, g.state.fillsGap(before), "who missed a report signs the next order")
	g.finish()
	require.Equal(t, "1.2", g.state.component("app").Active.Version)
}

// A replacement must not be older than the release it replaces, because robots keep the newer one.
// Once all robots have been in a batch, a plan may start from either release.
func TestReplacementMustNotBeOlder(t *testing.T) {
	g := newRig(t, 10, 3, 1)
	g.at(ChoiceLevel)
	for n, v := range []string{"1.0", "1.1", "1.2", "1.3"} {
		g.release(v, uint64(n+1))
	}
	require.NoError(t, g.apply(g.startOf("1.0")))
	g.finish()
	require.NoError(t, g.apply(g.startOf("1.2")))
	r := g.untilBatch(order.Wave)
	g.plan.Choose(Choice{Generation: 1, Replaces: r.ID})
	require.ErrorIs(t, g.apply(g.startOf("1.1")), ErrForbidden)
	g.release("narrow", 9, func(r *manifest.Release) { r.From = []string{"1.0"} })
	require.ErrorIs(t, g.apply(g.startOf("narrow")), ErrForbidden, "it is not made for those that run 1.2")
	for n := 0; r.Stage != order.Soak; n++ {
		require.Less(t, n, 100)
		g.pass(300)
		_ = g.observe(g.commits(1000, members(r.Opened)...)...)
		_ = g.advance()
		r = g.state.Rollout
	}
	for from, previous := range map[string]string{"1.0": "", "1.2": "1.0"} {
		f := g.fork(t)
		require.NoError(t, f.apply(f.startOf("1.3", func(p *Plan, _ *Extract) { p.From = f.releases[from].Ref() })))
		c := f.state.component("app")
		require.Equal(t, from, c.Active.Version)
		require.Equal(t, previous, c.Previous.Version)
	}
}

// A robot whose batch was recalled for another component may be switching when its own rollout is
// replaced.
func TestReplacementAfterARecalledBatch(t *testing.T) {
	g := twoComponents(t)
	g.plan.BatchPermille, g.plan.BatchMax = 0, 1
	require.NoError(t, g.apply(g.startOf("1.1")))
	require.NoError(t, g.advance())
	r := g.state.Rollout
	canary := members(r.Open)[0]
	require.NoError(t, g.apply(g.startOf("m2")))
	require.NoError(t, g.advance())
	g.plan.Choose(Choice{Generation: 1, Replaces: r.ID})
	require.NoError(t, g.apply(g.startOf("1.2")))
	g.onTrial(r, setOf(canary))
	g.pass(recallSeconds)
	_ = g.advance()
	for _, o := range g.state.openRollouts() {
		require.Empty(t, o.Open, "robot %d switches", canary)
	}
}

// Otherwise a component would have two open rollouts.
func TestFailureDoesNotReopenAReplacedRollout(t *testing.T) {
	g := twoComponents(t)
	require.NoError(t, g.apply(g.startOf("1.1")))
	old := g.untilBatch(order.Canary)
	canary := members(old.Open)[0]
	g.onTrial(old, old.Open)
	g.plan.Choose(Choice{Generation: 1, Replaces: old.ID})
	require.NoError(t, g.apply(g.startOf("1.2")))
	require.NoError(t, g.observe(g.healthOf(old, canary, func(h *member.Health) { h.Phase, h.Result = member.Reverted, member.Failed })))
	require.Len(t, g.state.OpenRollouts(), 1)
	require.Equal(t, "Rollout 4 (app 1.2): started", Explain(g.state.Order()))
}
