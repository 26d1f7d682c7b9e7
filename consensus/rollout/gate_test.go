package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The smaller limit counts, and a share is rounded down.
func TestGateLimitIsTheSmallerOfCountAndShare(t *testing.T) {
	for _, c := range []struct {
		most, share uint16
		robots      int
		want        int
	}{{1, 0, 3, 1}, {1, 50, 19, 0}, {1, 50, 20, 1}, {1, 50, 100, 1}, {9, 50, 59, 2}, {0, 1000, 9, 0}} {
		g := Gate{MaxFailures: c.most, MaxFailuresPermille: c.share}
		require.Equal(t, c.want, g.Limit(c.robots), "%+v", c)
	}
}

// Each canary has soaked long enough, but their total exposure is too low.
func TestACanaryStageWaitsForItsRobotSeconds(t *testing.T) {
	g := started(t)
	g.state.Rollout.Plan.CanaryGate.ExposureSeconds = 2000
	canaries := members(g.state.Rollout.Open)
	require.NoError(t, g.observe(g.commits(900, canaries...)...))
	require.NoError(t, g.advance(), "its batch is over")
	require.ErrorContains(t, g.advance(), "canary: the robots have soaked for 30m in total, and 33m20s is required")
	require.NoError(t, g.observe(g.commits(1000, canaries...)...))
	require.NoError(t, g.advance())
	require.Equal(t, order.Wave, g.state.Rollout.Stage)
}

// Robots that shut down right after their commit provide no evidence, so the next wave waits.
func TestWaveThatShutDownDoesNotPassItsSoakTime(t *testing.T) {
	g := started(t)
	require.NoError(t, g.observe(g.commits(1000, members(g.state.Rollout.Open)...)...))
	require.NoError(t, g.advance())
	var err error
	for err == nil {
		require.Equal(t, "wave 1", stageName(g.state.Rollout.Stage, g.state.Rollout.Wave))
		for _, i := range members(g.state.Rollout.Open) {
			require.NoError(t, g.observe(g.health(i, func(h *member.Health) {
				h.Phase, h.Result, h.Running, h.Healthy, h.Leaving = member.Committed, member.Good, h.Release, 10, true
			})))
		}
		err = g.advance()
	}
	require.ErrorContains(t, err, "wave 1: every updated robot shut down before the end of the soak time of 1m")
}
