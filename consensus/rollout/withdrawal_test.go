package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

func newIntermittentRig(t *testing.T) *rig {
	g := newRig(t, 5, 1, 1)
	g.at(IntermittentLevel)
	return g
}

func (g *rig) withdrawal(release, to manifest.Ref) *Withdrawal {
	return &Withdrawal{Format: WithdrawalFormat, Swarm: g.state.Swarm, Component: "app", Releases: []manifest.Ref{release}, To: to, Rollouts: g.state.Rollouts, Reason: "wind"}
}

// record applies w, and checks that robots have predicted the result.
func (g *rig) record(w *Withdrawal, active []byte) error {
	before := g.state.Order()
	if err := g.apply(&Decision{Kind: KindWithdraw, Withdrawal: w.Seal().Sign(g.operator()).Encode(), Active: active}); err != nil {
		return err
	}
	predicted, after := w.Amend(before, active), g.state.Order()
	require.Equal(g.t, w.Overtaken(before), w.Settled(before))
	require.True(g.t, w.Settled(after))
	require.Equal(g.t, after.Components, predicted.Components)
	require.ElementsMatch(g.t, after.Quarantine, predicted.Quarantine)
	return nil
}

func TestWithdrawalIsRecordedWhateverTheVotersDecidedMeanwhile(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*rig)
		active    string
		status    order.Status
	}{
		"nothing":       {func(*rig) {}, "1.0.0", order.RollingOff},
		"completed":     {(*rig).finish, "1.0.0", order.Reverted},
		"later command": {func(g *rig) { g.finish(); g.installed("nav", "7.0.0", 1) }, "1.0.0", order.Finished},
		"later release": {func(g *rig) { g.finish(); g.installed("app", "1.2.0", 3) }, "1.2.0", order.Finished},
	} {
		t.Run(name, func(t *testing.T) {
			g := newIntermittentRig(t)
			one, two := g.installed("app", "1.0.0", 1), g.release("1.1.0", 2).Ref()
			require.NoError(t, g.apply(g.startOf("1.1.0")))
			w := g.withdrawal(two, one)
			c.meanwhile(g)
			require.NoError(t, g.record(w, nil))
			require.Equal(t, c.active, g.state.component("app").Active.Version)
			require.Equal(t, c.status, g.state.Rollout.Status)
			require.Equal(t, GoingBack, TargetFor(g.state.Order(), 0, "app", two).Cause)
			require.ErrorIs(t, g.record(w, nil), ErrSeen)
		})
	}
}

func TestWithdrawalKeepsTheLimitsOfARollback(t *testing.T) {
	for name, c := range map[string]struct {
		listed bool
		floor  uint64
		active string
	}{
		"fallback":        {true, 0, "1.0.0"},
		"not a fallback":  {false, 0, "1.2.0"},
		"below the floor": {true, 2, "1.2.0"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newIntermittentRig(t)
			one := g.installed("app", "1.0.0", 1)
			g.installed("app", "1.1.0", 2)
			var rel *manifest.Release
			three := g.installed("app", "1.2.0", 3, func(r *manifest.Release) {
				if rel = r; c.listed {
					r.Fallbacks = []manifest.Ref{one}
				}
			})
			g.state.component("app").Floor = c.floor
			require.NoError(t, g.record(g.withdrawal(three, one), rel.Encode()))
			require.Equal(t, c.active, g.state.component("app").Active.Version)
		})
	}
}

func TestReplayedWithdrawalDoesNotUndoAnOverride(t *testing.T) {
	g := newIntermittentRig(t)
	one, two := g.installed("app", "1.0.0", 1), g.installed("app", "1.1.0", 2)
	w := g.withdrawal(two, one)
	require.NoError(t, g.record(w, nil))
	g.plan.DespiteQuarantine, g.plan.Reason = true, "the wall was moved"
	require.NoError(t, g.apply(g.startOf("1.1.0")))
	g.finish()
	require.ErrorIs(t, g.record(w, nil), ErrReplay)
	require.NoError(t, g.record(g.withdrawal(two, one), nil), "a new rollback still works")
}

func TestWithdrawalNeedsThePlanKeyAndTheFeatureLevel(t *testing.T) {
	g := newIntermittentRig(t)
	one, two := g.installed("app", "1.0.0", 1), g.installed("app", "1.1.0", 2)
	w := g.withdrawal(two, one)
	require.Error(t, g.apply(&Decision{Kind: KindWithdraw, Withdrawal: w.Seal().Sign(robotKey(0)).Encode()}))
	require.ErrorIs(t, g.record(g.withdrawal(two, two), nil), ErrDecision)
	g.at(WindowLevel)
	require.ErrorIs(t, g.record(w, nil), ErrDecision)
}

func TestAmendedOrderStaysValid(t *testing.T) {
	g := newIntermittentRig(t)
	one, two := g.installed("app", "1.0.0", 1), g.installed("app", "1.1.0", 2)
	o := g.state.Order()
	for i := range order.MaxQuarantine {
		o.Quarantine = append(o.Quarantine, manifest.Digest{byte(i)})
	}
	o = g.withdrawal(two, one).Amend(o, nil)
	require.NoError(t, o.Check())
	require.True(t, o.Quarantined(two.Digest))
	require.True(t, o.Quarantined(manifest.Digest{}), "the mark of a truncated list")
}

func FuzzOpenWithdrawal(f *testing.F) {
	g := newRig(f, 1, 1, 1)
	f.Add(g.withdrawal(g.release("1.1.0", 2).Ref(), manifest.Ref{}).Seal().Sign(g.operator()).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if w, err := OpenWithdrawal(data, g.state.Swarm, g.state.Roles.Plan); err == nil {
			require.True(t, w.Amend(g.state.Order(), nil).Quarantined(w.Releases[0].Digest))
		}
	})
}
