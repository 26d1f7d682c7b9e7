package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// A robot that was offline when the plan was made does not delay the rollout. Once it reports, it
// is treated like the others.
func TestOfflineRobotDoesNotDelayTheRollout(t *testing.T) {
	g := newRig(t, 6, 1, 1)
	g.at(ChoiceLevel)
	g.release("1.0", 1)
	g.plan.Choose(Choice{Generation: 1, Last: setOf(5)})
	require.NoError(t, g.apply(g.startOf("1.0")))
	for !g.state.Rollout.Open.Has(5) {
		_ = g.observe(g.commits(1<<20, members(minus(g.state.Rollout.Opened, setOf(5)))...)...)
		g.pass(60)
		_ = g.advance()
	}
	back := g.fork(t)

	require.True(t, g.state.unsettled().Has(5))
	g.pass(absentSeconds)
	require.NoError(t, g.advance())
	require.Zero(t, g.state.Rollout.Open.Count())

	sealed := back.health(5, func(h *member.Health) { h.Phase = member.Fetching })
	h, _, err := member.OpenHealth(sealed, back.state.Swarm, back.state.Rollout.Extract.Key)
	require.NoError(t, err)
	b := newInbox()
	b.add(Reported{Health: h, Sealed: sealed})
	worth := b.selectReports(back.state, back.now)
	require.Len(t, worth, 1)
	require.NoError(t, back.observe(worth...))
	back.pass(absentSeconds)
	require.ErrorContains(t, back.advance(), "waiting for robot 5 to finish updating")
}
