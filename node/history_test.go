package node

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNewRobotsHistoryIncludesEarlierDecisions(t *testing.T) {
	s := newSwarm(t, 0)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("an order", func() bool { return s.op.cluster.ReadyView().Order != nil })
	r := s.addRobot("r01")
	s.wait("the beginning in the robot's history", func() bool {
		return slices.ContainsFunc(r.Events(0), func(e Event) bool { return e.Text == "the voters are now op" })
	})
}
