package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A pinned robot keeps its release, and the rollout does not wait for it. The robot catches up when
// it is unpinned.
func TestAPinnedRobotStays(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("a whole rollout")
	}
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.noCanary = true // the canary might be the pinned robot
	s.wait("all on 1.0.0", s.all("1.0.0"))
	kept := s.robots[2]
	id := kept.cluster.ReadyView().ID
	require.NoError(t, s.op.SetLabels(s.ctx, id, map[string]string{member.PinLabel("app"): member.Pin{Version: "1.0.0", Reason: "on show"}.Label()}))
	star := s.dir + "/1.1.0.star"
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("it is done", func() bool { r := s.op.Status().Rollout; return r != nil && r.Final })
	runs := func(m *testNode) string { return m.programs.Components()[0].Status().Committed.Version }
	for _, m := range s.robots {
		want := "1.1.0"
		if m == kept {
			want = "1.0.0"
		}
		require.Equal(t, want, runs(m))
	}
	x, err := s.op.Explain(string(id))
	require.NoError(t, err)
	require.Contains(t, x.Text, "stays on 1.0.0 because it is pinned to 1.0.0: on show")
	require.NoError(t, s.op.SetLabels(s.ctx, id, map[string]string{member.PinLabel("app"): ""}))
	s.wait("it comes along", s.all("1.1.0"))
}
