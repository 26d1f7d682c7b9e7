package node

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
)

// A release that requires a newer version of another component is staged on each robot, and waits
// until that version runs. A robot without the component reports that it can never install the
// release.
func TestAReleaseWaitsForAnotherComponent(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("two whole rollouts")
	}
	t.Parallel()
	s := newSteadySwarm(t, 0, "1.0.0", "maps/1.0.0")
	s.noCanary = true // no robot can switch, so none can be a canary
	publish := func(component, version string, needs ...manifest.Need) *manifest.Release {
		star := filepath.Join(s.dir, component+version+".star")
		rel := s.buildOf(component, version, star, needs...)
		s.publish(rel, star)
		return rel
	}
	s.secondComponent = "maps"
	for _, name := range []string{"r01", "r02", "r03"} {
		s.addRobot(name)
	}
	s.secondComponent = ""
	bare := s.addRobot("r04")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	_, err := s.robots[0].programs.Find("")
	require.ErrorContains(t, err, "specify a component: app or maps")

	maps := publish("maps", "1.1.0")
	app := publish("app", "1.1.0", manifest.Need{Component: "maps", Counter: maps.Counter})
	s.rollOut(app)
	s.wait("the wave waits for its robots", func() bool {
		r := s.op.Status().Rollout
		return r != nil && strings.Contains(r.Reason, "no robot of this stage has updated yet")
	})
	s.wait("it is over", func() bool { // each resume ends the wait of one wave
		if r := s.op.Status().Rollout; !r.Final && r.Reason != "" {
			in := rollout.Intent{Swarm: "orchard-3", Format: rollout.IntentFormat, Counter: uint64(time.Now().UnixNano()), Verb: rollout.VerbResume, Rollout: r.ID}
			_ = s.op.admin.Proposer.Submit(s.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(s.operator).Encode()})
		}
		return s.status() == order.Finished
	})
	const why = "waits for maps 1.1.0, runs 1.0.0"
	for _, m := range s.robots[:3] {
		s.wait("it waits, ready to switch", func() bool {
			st := m.programs.Components()[0].Status()
			return st.Phase == member.Staged && st.Result == member.Deferred && st.Reason == why && st.Running.Version == "1.0.0"
		})
	}
	explained := func(m *testNode) *Explanation {
		x, err := s.op.Explain(string(m.cluster.ReadyView().ID))
		require.NoError(t, err)
		return x
	}
	s.wait("the operator hears why", func() bool { return explained(s.robots[0]).Text == "app: r01 is deferred: it "+why })
	const never = "r04 cannot install 1.1.0: it has no maps, and app 1.1.0 needs maps 1.1.0"
	s.wait("and who never can", func() bool { return explained(bare).Text == never })
	s.wait("and of all four", func() bool { r := s.op.Status().Rollout; return r != nil && r.Counts.Deferred == 4 })
	r := s.op.Status().Rollout
	require.Equal(t, []int{0, 0, 4}, []int{r.Counts.Committed, r.Counts.Failed, r.Counts.Deferred})
	x, err := s.op.Explain("")
	require.NoError(t, err)
	details := strings.Join(x.Details, "\n")
	require.Contains(t, details, "r02 is deferred: it "+why)
	require.Contains(t, details, never)

	s.rollOut(maps)
	s.robots = s.robots[:3]
	s.wait("they go on by themselves", s.all("1.1.0"))
	require.Equal(t, "1.0.0", bare.programs.Components()[0].Status().Committed.Version)
	require.Empty(t, bare.programs.Components()[0].Status().Progress, "nothing is fetched in vain")
}
