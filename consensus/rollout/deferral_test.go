package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A busySwarm is a swarm at RecoveryLevel in which the test writes the reports of some robots.
type busySwarm struct {
	*swarm
	reports map[member.Index]func(*member.Health) // a nil function sends nothing
}

// newBusySwarm starts a rollout to 8 robots, with robot 7 as the canary and a single wave.
func newBusySwarm(t *testing.T, change func(*Plan)) *busySwarm {
	s := &busySwarm{newSwarm(t, 1, 8, "app"), map[member.Index]func(*member.Health){}}
	require.EqualValues(t, RecoveryLevel, s.state.Level)
	s.check = false
	s.release("1.1", 2)
	s.plan.Waves, s.plan.InstallDeadlineSeconds = []uint16{1000}, 20
	s.plan.Choose(Choice{Generation: 1, First: setOf(7)})
	if change != nil {
		change(&s.plan)
	}
	require.NoError(t, s.apply(s.startOf("1.1")))
	s.step(StateChanged{State: s.state.Clone()})
	return s
}

// until runs the swarm until done returns true, and returns the seconds that have passed. It stops
// at the given limit.
func (s *busySwarm) until(limit int, done func(*Rollout) bool) (seconds int) {
	for ; seconds < limit && !done(s.state.Rollout); seconds++ {
		for _, i := range members(s.state.Rollout.Extract.Robots) {
			change, scripted := s.reports[i]
			if s.off[i] = 0; scripted {
				s.off[i] = s.now + 2
			}
			if change != nil && s.now%5 == 0 {
				sealed := s.health(i, change)
				h, _, err := member.OpenHealth(sealed, swarmID, s.state.Rollout.Extract.Key)
				require.NoError(s.t, err)
				s.step(Reported{Health: h, Sealed: sealed})
			}
		}
		s.second()
		require.NoError(s.t, s.state.check())
	}
	return seconds
}

func stagedAndLocked(h *member.Health) { h.Phase, h.Held = member.Staged, true }

// A robot with a closed update lock reports no deferral, so the leader must log that it is online.
func TestWaveWaitsForLockedRobots(t *testing.T) {
	s := newBusySwarm(t, nil)
	for i := range member.Index(7) {
		s.reports[i] = stagedAndLocked
	}
	s.until(1000, (*Rollout).ended)
	require.Contains(t, Explain(s.state.Order()), "wave 1: no robot of this stage has updated yet; waiting for robot 0, robot 1 and 5 more")

	delete(s.reports, 4)
	require.Less(t, s.until(60, func(r *Rollout) bool { return r.Open.Has(4) }), 20)
	s.until(300, (*Rollout).ended)
	require.Equal(t, order.Finished, s.state.Rollout.Status)
}

// Reports that robots sent before they lost power do not make a wave wait.
func TestWaveDoesNotWaitForOfflineRobots(t *testing.T) {
	s := newBusySwarm(t, func(p *Plan) { p.SilenceDeadlineSeconds = 3600 })
	for i := range member.Index(7) {
		s.reports[i] = stagedAndLocked
	}
	s.until(10, (*Rollout).ended)
	require.Equal(t, order.Canary, s.state.Rollout.Stage)
	for i := range s.reports {
		s.reports[i] = nil
	}
	s.until(400, (*Rollout).ended)
	require.Equal(t, order.Finished, s.state.Rollout.Status)
}

// A robot that always reports that it is ready and never switches causes only a bounded delay.
func TestFlappingRobotDoesNotStallRollout(t *testing.T) {
	for name, report := range map[string]func(*busySwarm, *member.Health){
		"never arms":        func(_ *busySwarm, h *member.Health) {},
		"defers":            func(_ *busySwarm, h *member.Health) { h.Result = member.Deferred },
		"locks in its turn": func(s *busySwarm, h *member.Health) { h.Held = s.state.Rollout.Open.Has(4) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newBusySwarm(t, nil)
			s.reports[4] = func(h *member.Health) {
				h.Phase = member.Staged
				report(s, h)
			}
			s.until(500, (*Rollout).ended)
			require.Equal(t, order.Finished, s.state.Rollout.Status)
			require.Greater(t, s.state.Rollout.Deferrals.misses(4), 0)
		})
	}
}

// The leader logs a robot's last report again when a refresh is due. That is no sign of life.
func TestRobotThatDiesAfterArmingIsLost(t *testing.T) {
	s := newBusySwarm(t, nil)
	s.reports[7] = func(h *member.Health) { h.Phase = member.Armed }
	s.until(12, (*Rollout).ended)
	s.reports[7] = nil
	s.until(400, func(r *Rollout) bool {
		require.Empty(t, r.Deferred)
		return r.ended()
	})
	require.Equal(t, order.Reverted, s.state.Rollout.Status)
	require.Contains(t, s.state.Rollout.Reason, "silent since it armed")
}
