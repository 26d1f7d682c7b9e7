package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

func (g *rig) rollBackLatest() {
	require.NoError(g.t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: g.state.Rollouts})}))
}

func TestInterruptedRolloutCanBeRolledBackOrStartedAgain(t *testing.T) {
	g, _ := canaryRig(t)
	require.NoError(t, g.carry(g.rebootstrap(g.state.WithoutOpenRollouts(), 9), "operator"))
	require.Equal(t, order.Superseded, g.state.Rollout.Status)
	again := g.fork(t)
	require.NoError(t, again.apply(again.startOf("2")))
	g.rollBackLatest()
	require.True(t, g.state.quarantined(g.releases["2"].Ref().Digest))
}

func TestRebuildKeepsPairsFromAnOlderCopyAndFromThePlan(t *testing.T) {
	for name, hasCopy := range map[string]bool{"older copy": true, "no copy": false} {
		t.Run(name, func(t *testing.T) {
			g := startedPair(t)
			var older *State
			if hasCopy {
				older = g.state.Clone()
			}
			if g.finish(); hasCopy {
				g.installed("nav", "7", 1)
			}
			r := g.state.Rollout
			s, err := Rebuild(older, g.state.Order(), &r.Plan, g.releases[r.Plan.Release.Version], r.Extract)
			require.NoError(t, err)
			require.Equal(t, order.Finished, s.Rollout.Status)
			s.TrustRoot = g.state.TrustRoot
			require.NoError(t, g.carry(g.rebootstrap(s, 0), "operator"))
			require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbRollback, Rollout: s.Rollouts, To: g.releases["1.0"].Ref()})}))
			require.Equal(t, "s1", g.state.activeSettings().Version)
		})
	}
}

func TestSanitizedStateKeepsPairsAndAllowsRollouts(t *testing.T) {
	g := startedPair(t)
	g.finish()
	g.state.Kept = append(g.state.Kept, Kept{Component: "app", Counter: 1 << 60})
	s := g.state.Sanitized(g.state.Order(), func(r manifest.Ref) bool { return r.Counter < 10 })
	require.NoError(t, g.carry(g.rebootstrap(s, 0), "operator"))
	require.Len(t, g.state.Pairs, 1)
	g.release("1.2", 3)
	require.NoError(t, g.apply(g.startOf("1.2")))
}

func TestWithdrawalOfARemovedComponentIsSettled(t *testing.T) {
	w := &Withdrawal{Component: "app", Releases: []manifest.Ref{ref("2", 2)}, Rollouts: 3}
	require.True(t, w.Settled(&order.Order{Rollouts: 3}))
	require.False(t, w.Settled(&order.Order{Rollouts: 2}), "the order may be from before the component was added")
}

func TestWithWithdrawalMatchesTheRecordedRollback(t *testing.T) {
	g := startedPair(t)
	g.finish()
	w, before := g.withdrawal(g.releases["1.1"].Ref(), g.releases["1.0"].Ref()), g.state.Digest()
	s := g.state.WithWithdrawal(w, nil)
	require.Equal(t, before, g.state.Digest())
	require.True(t, w.Settled(s.Order()))
	require.Equal(t, "s1", s.activeSettings().Version)
}
