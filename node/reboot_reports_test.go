package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A robot that restarts without components must supersede the reports that announced its shutdown.
func TestARobotThatBecomesABaseIsNotShownAsSwitchedOff(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	s.wait("the robot", s.robots[0].cluster.IsReady)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("it runs 1.0.0", s.all("1.0.0"))
	robot := func() NodeView { return s.op.Nodes().Nodes[1] }
	require.NoError(t, s.robots[0].Leave(s.ctx))
	s.wait("it is switched off", func() bool { return robot().Leaving })

	s.robots[0].stop()
	<-s.robots[0].gone
	cfg := s.robots[0].cfg
	cfg.Components = nil
	s.robots[0] = s.start(cfg)
	s.wait("it is online without reports", func() bool {
		w := robot()
		return w.Online() && !w.Leaving && len(w.Reports) == 0
	})
}
