package main_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node"
)

func TestAReflashedRobotWithoutItsSettingsNeedsAttention(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newTeamOfOne(t, buildToday(t))
	s.run(s.lee, "config set TRIM=3 --only r2")
	s.run(s.lee, "config apply"+briefPlan)
	s.off(s.r2)
	s.admit(s.lee, "r2-2")
	s.lee.until("warns", warnsOf("settings_left_behind"))
	out, _ := s.try(s.lee, "status")
	require.Contains(t, out, "needs attention")
	require.Contains(t, out, "starling node replace r2,")
	s.on(s.r2)
	s.lee.until("sees that they are two robots", func(s *node.Status) bool { return !s.Warns("settings_left_behind") })
}
