package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func rolledBack(h *member.Health) { h.Phase, h.Result = member.Reverted, member.Failed }

// inFinalSoak returns a swarm whose robots have all committed the release of its second rollout.
func inFinalSoak(t *testing.T, level uint, robots int) *rig {
	g := newRig(t, robots, min(robots, 4), 1)
	g.at(level)
	g.installed("app", "1.0", 1)
	g.release("1.1", 2)
	require.NoError(t, g.apply(g.startOf("1.1")))
	require.NoError(t, g.advance())
	for g.state.Rollout.Stage < order.Soak {
		require.NoError(t, g.observe(g.commits(600, members(g.state.Rollout.Open)...)...))
		require.NoError(t, g.advance())
	}
	return g
}

func TestOneFailureInTheFinalSoakHolds(t *testing.T) {
	fail := func(g *rig, cohort, n int) order.Status {
		require.NoError(t, g.observe(g.health(members(g.state.Rollout.Cohorts[cohort])[n], rolledBack)))
		return g.state.Rollout.Status
	}
	require.Equal(t, order.RollingOff, fail(inFinalSoak(t, WindowLevel, 10), 0, 0), "the frozen rule")

	g := inFinalSoak(t, IntermittentLevel, 10)
	require.Equal(t, order.Held, fail(g, 0, 0))
	require.False(t, g.state.quarantined(g.state.Rollout.Plan.Release.Digest))
	require.Equal(t, order.RollingOff, fail(g, 2, 0), "a second robot")

	g = inFinalSoak(t, IntermittentLevel, 10)
	g.state.Rollout.Plan.SoakGate = Gate{SoakSeconds: 1200, OnFail: Revert}
	require.Equal(t, order.Held, fail(g, 2, 0), "even if the final soak may roll back")
	require.NoError(t, g.apply(&Decision{Kind: KindIntent, Intent: g.intent(Intent{Verb: VerbResume, Rollout: 2})}))
	require.Equal(t, order.Held, fail(g, 0, 0), "the first failure is excused")

	require.Equal(t, order.Held, fail(inFinalSoak(t, IntermittentLevel, 1), 0, 0), "the only robot")
	g = inFinalSoak(t, IntermittentLevel, 1)
	g.state.Rollout.Plan.SoakGate.OnFail = Revert
	require.Equal(t, order.RollingOff, fail(g, 0, 0), "no second robot can fail")
}

func TestAnEarlierAttemptDoesNotCount(t *testing.T) {
	for name, change := range map[string]func(*rig, *member.Health){
		"failed":             func(*rig, *member.Health) {},
		"followed the swarm": func(_ *rig, h *member.Health) { h.Result = member.Unknown },
		"still rolling back": func(_ *rig, h *member.Health) { h.Phase, h.Running = member.Reverting, h.Release },
		"carried settings": func(g *rig, h *member.Health) {
			h.Component, h.Release = fleetconfig.Component, g.releases["s2"].Digest()
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := startedPair(t)
			canary, id := members(g.state.Rollout.Open)[0], g.state.Rollout.ID
			leader, now := NewController(), time.Unix(g.now, 0)
			leader.Step(now, StateChanged{State: g.state.Clone()})
			report := func(attempt uint64) (*member.Health, []byte) {
				sealed := g.health(canary, func(h *member.Health) {
					rolledBack(h)
					change(g, h)
					h.SetAttempt(attempt)
				})
				h, _, err := member.OpenHealth(sealed, swarmID, g.state.robotKey)
				require.NoError(t, err)
				leader.Step(now, Reported{Health: h, Sealed: sealed})
				return h, sealed
			}

			h, sealed := report(id - 1)
			require.False(t, g.state.Lacks(h), "voters sign without it")
			require.Empty(t, leader.inbox.selectReports(g.state, g.now))
			require.ErrorIs(t, g.observe(sealed), ErrOldNews)

			h, sealed = report(id)
			require.Equal(t, h.Result == member.Failed, g.state.Lacks(h))
			require.NoError(t, g.observe(sealed))
			require.Equal(t, order.RollingOff, g.state.Rollout.Status)
		})
	}
}

// A robot that got the release in an earlier rollout is not tried again, so its failure names that rollout.
func TestAReleaseFromAnEarlierRolloutCanStillFail(t *testing.T) {
	g := startedPair(t)
	canary := members(g.state.Rollout.Open)[0]
	require.NoError(t, g.observe(g.commits(1, canary)...))
	require.NoError(t, g.observe(g.health(canary, func(h *member.Health) {
		rolledBack(h)
		h.SetAttempt(1)
	})))
	require.Equal(t, order.RollingOff, g.state.Rollout.Status)
}
