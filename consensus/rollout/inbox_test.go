package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestTheReportThatCompletesTheExposureIsObservedAtOnce(t *testing.T) {
	g := newRig(t, 20, 4, 2)
	g.release("1.0.0", 1)
	require.NoError(t, g.apply(g.startOf("1.0.0", func(p *Plan, _ *Extract) {
		p.CanaryGate.SoakSeconds, p.CanaryGate.ExposureSeconds = 10, 1000
	})))
	canaries := members(g.untilBatch(order.Canary).Open)
	require.NoError(t, g.observe(g.commits(20, canaries...)...))
	l := newLeader(g)
	l.say(g.commits(30, canaries[0])[0])
	require.Zero(t, l.c.since, "nothing waits to be observed")
	l.say(g.commits(1000, canaries[0])[0])
	require.Equal(t, l.at, l.c.since)
}

// Robots repeat their reports every few seconds, so the log must get only the changes.
func TestTheLeaderLogsWhyARobotWaitsOnce(t *testing.T) {
	for name, waits := range map[string]func(*member.Health){
		"deferred":      func(h *member.Health) { h.Result = member.Deferred },
		"locked":        func(h *member.Health) { h.Held = true },
		"closed window": func(h *member.Health) { h.Reason = ReasonWindowClosed },
	} {
		t.Run(name, func(t *testing.T) {
			g := windowRig(t, "")
			require.NoError(t, g.apply(g.startOf("1.0")))
			require.NoError(t, g.advance())
			l := newLeader(g)
			logged := func(change func(*member.Health)) bool {
				before := l.proposals[KindObserve]
				l.say(g.health(5, func(h *member.Health) { h.Phase = member.Staged; change(h) }))
				l.until(l.at.Add(2 * BatchDelay))
				return l.proposals[KindObserve] > before
			}
			ready := func(*member.Health) {}
			require.False(t, logged(ready), "it is about to arm")
			require.True(t, logged(waits))
			require.False(t, logged(waits), "nothing has changed")
			require.True(t, logged(ready))
		})
	}
}

func TestARobotThatRestartsWhileArmedNeedsItsNewRequestLogged(t *testing.T) {
	for name, overdue := range map[string]bool{"in time": false, "overdue": true} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t, 20, 4, 2)
			g.release("1.0.0", 1)
			require.NoError(t, g.apply(g.startOf("1.0.0", func(p *Plan, _ *Extract) {
				p.InstallDeadlineSeconds, p.SilenceDeadlineSeconds = 30, 1000
			})))
			robot := members(g.untilBatch(order.Canary).Open)[0]
			armed := func() []byte { return g.health(robot, func(h *member.Health) { h.Phase = member.Armed }) }
			awaited := func() bool {
				return g.state.AwaitsSwitch(g.state.Rollout.ID, &order.Armed{Robot: robot, Sequence: g.sequence[robot]})
			}
			require.NoError(t, g.observe(armed()))
			require.True(t, awaited())

			g.sequence[robot] = member.FirstSequence(1)
			require.False(t, awaited(), "the log shows the request of the previous start")
			if overdue {
				g.pass(600)
				require.NoError(t, g.observe(armed()))
			} else {
				l := newLeader(g)
				l.say(armed())
				l.until(l.at.Add(2 * BatchDelay))
			}
			require.True(t, g.state.HasArmed(g.state.Rollout.ID, robot))
			require.Equal(t, !overdue, awaited())
		})
	}
}
