package demo

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// demoFaults injects the faults during the rollout of 1.1. Each fault is injected once.
type demoFaults struct {
	d                       *demo
	operator, robot, leader bool
	robotName, leaderName   string
	leaderless              bool      // the killed leader has not been restarted yet
	offlineAt               time.Time // when the killed robot was first reported offline
	witness                 string    // the leader at the time the robot was killed
	robotRestarted          bool
	err                     error
}

func (m *demoFaults) done() []string {
	var out []string
	if m.operator {
		out = append(out, "operator")
	}
	if m.robot {
		out = append(out, m.robotName)
	}
	if m.leader && !m.leaderless {
		out = append(out, m.leaderName)
	}
	return out
}

func (m *demoFaults) inject(ctx context.Context) {
	s := m.d.newest()
	if m.leaderless {
		m.err = m.restartLeader()
		return
	}
	if m.robot && !m.robotRestarted {
		m.err = m.restartRobot(ctx)
		return
	}
	if s == nil || s.Rollout == nil || s.Rollout.Release.Version != "1.1" || s.Rollout.StageValue() != order.Wave {
		return
	}
	switch {
	case !m.operator:
		m.err = m.killOperator(ctx)
	case !m.robot:
		m.err = m.killDownload(s)
	case !m.leader && s.Rollout.Wave >= 2:
		m.err = m.killLeader(s)
	}
}

// killOperator kills the operator's node as soon as that node reports that disconnecting is safe.
func (m *demoFaults) killOperator(ctx context.Context) error {
	s, err := m.d.operator.requestStatus(ctx)
	if err != nil {
		return fmt.Errorf("get the status of the operator's node: %w", err)
	}
	safe := lists.Count(s.Seeds, func(seed node.Seed) bool { return seed.Release.Version == "1.1" && seed.SafeToLeave })
	if safe < len(demoModels) {
		return nil
	}
	m.operator = true
	m.d.noteSeeds(s)
	m.d.printf("Fault 1: killing the operator's node (SIGKILL). The robots now download 1.1 from each other")
	return m.d.operator.signal(syscall.SIGKILL)
}

// killDownload kills a robot in the middle of its download. It never picks the leader, because
// killLeader does that separately. A leader that was killed here might also be elected again.
func (m *demoFaults) killDownload(s *node.Status) error {
	if m.d.robots[string(s.Quorum.Leader)] == nil {
		return nil
	}
	for _, name := range m.d.order {
		if name == string(s.Quorum.Leader) {
			continue
		}
		r := m.d.robots[name]
		a := r.app()
		if a.PhaseValue() != member.Fetching || a.Release == nil || a.Release.Version != "1.1" || a.Progress < 100 || a.Progress > 800 {
			continue
		}
		m.robot, m.robotName, m.witness = true, name, string(s.Quorum.Leader)
		if err := r.signal(syscall.SIGKILL); err != nil {
			return err
		}
		m.d.printf("Fault 2: killed %s (SIGKILL) at %d%% of its download", name, a.Progress/10)
		return nil
	}
	return nil
}

// robotDowntime is how long the killed robot stays down after it is reported offline. It is long
// enough to be visible on the web page.
const robotDowntime = 2 * time.Second

// restartRobot restarts the killed robot. It does so when robotDowntime has passed since the leader
// reported the robot as offline.
func (m *demoFaults) restartRobot(ctx context.Context) error {
	if m.offlineAt.IsZero() {
		leader := m.d.robots[m.witness]
		c := api.Dial(leader.socket)
		defer c.Close()
		w, err := c.Node(ctx, member.ID(m.robotName))
		if err != nil {
			return fmt.Errorf("get the state of %s from %s: %w", m.robotName, leader.name, err)
		}
		if w.StateValue() == gossip.Dead {
			m.offlineAt = time.Now()
		}
	} else if time.Since(m.offlineAt) >= robotDowntime {
		m.robotRestarted = true
		m.d.printf("The swarm detected that %s is offline. Restarting the robot, which resumes its download", m.robotName)
		return m.d.robots[m.robotName].start(m.d.self)
	}
	return nil
}

// killLeader kills the current leader.
func (m *demoFaults) killLeader(s *node.Status) error {
	r := m.d.robots[string(s.Quorum.Leader)]
	if r == nil {
		return nil
	}
	m.leader, m.leaderless, m.leaderName = true, true, r.name
	m.d.printf("Fault 3: killing the leader, %s (SIGKILL)", r.name)
	return r.signal(syscall.SIGKILL)
}

// restartLeader restarts the killed leader once a new leader has been elected.
func (m *demoFaults) restartLeader() error {
	for _, name := range m.d.order {
		s := m.d.robots[name].latest()
		if name == m.leaderName || s == nil || !s.Self.Leader {
			continue
		}
		m.leaderless = false
		m.d.printf("The voters elected %s as the new leader. Restarting %s", name, m.leaderName)
		return m.d.robots[m.leaderName].start(m.d.self)
	}
	return nil
}
