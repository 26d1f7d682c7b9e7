package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// In a large swarm a robot reports to only one voter, and all voters and operators still receive
// the report, even after that voter fails.
func TestRobotsOfALargeSwarmReportToOneVoter(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := &swarm{t: t, largeFrom: 2, heartbeat: 2 * time.Second}
	s.begin(6*time.Minute, 7, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	heard := func(what string) {
		listeners := []*testNode{s.op}
		since := map[member.Index]uint64{}
		for _, m := range s.robots {
			if since[m.cluster.ReadyView().Self] = m.reports.Sequence.Load(); m.cluster.ReadyView().IsVoter() {
				listeners = append(listeners, m)
			}
		}
		s.wait(what, func() bool {
			for _, l := range listeners {
				for robot, sequence := range since {
					if h, _, _ := l.reports.Health.Newest(robot, "app"); h.Sequence <= sequence {
						return false
					}
				}
			}
			return true
		})
	}
	heard("all are heard by all who listen")
	voter := func(robot *testNode) string {
		v := robot.cluster.ReadyView()
		voters := v.Electorate.Voters
		return v.NameOf(voters[(uint32(v.Self)+robot.reports.Recipient.Load())%uint32(len(voters))].Member)
	}
	var teller *testNode
	s.wait("a robot has no connection with some voter", func() bool {
		for _, robot := range s.robots {
			v := robot.cluster.ReadyView()
			if !v.IsVoter() && slices.ContainsFunc(v.Electorate.Voters, func(to order.Voter) bool { return !slices.Contains(robot.rpc.Control.Connected(), to.Key) }) {
				teller = robot
			}
		}
		return teller != nil
	})
	require.True(t, slices.ContainsFunc(teller.cluster.ReadyView().Electorate.Voters, func(to order.Voter) bool {
		return to.Key == teller.documents.Sources(teller.cluster.ReadyView())[0]
	}), "for documents it asks a voter first")
	s.wait("then all others", func() bool { return len(teller.documents.Sources(teller.cluster.ReadyView())) == 7 }) // on a busy machine, members may briefly appear offline
	asks := teller.syncer.Sources(teller.cluster.ReadyView())[0]
	require.NoError(t, teller.syncer.Pull(s.ctx, asks, ""))
	require.NotEqual(t, s.op.cluster.Key(), asks)
	again := 0
	for range 40 {
		whom := teller.syncer.UsualSource(teller.cluster.ReadyView())
		require.NotEqual(t, s.op.cluster.Key(), whom, "what a robot missed it asks of other robots")
		if slices.Contains(teller.rpc.Bulk.Connected(), whom) {
			again++
		}
	}
	require.Greater(t, again, 20, "mostly of one to whom a connection stands")
	epoch := s.op.cluster.ReadyView().RosterRef.Epoch
	for i := range 3 {
		s.addRobot(fmt.Sprintf("late%d", i+1))
	}
	s.wait("late ones are in, too", s.all("1.0.0"))
	require.Equal(t, epoch+3, s.op.cluster.ReadyView().RosterRef.Epoch)
	gone, version := voter(teller), teller.cluster.ReadyView().Electorate.Version
	for _, m := range s.robots {
		if string(m.cluster.ReadyView().ID) == gone {
			s.kill(m)
			break
		}
	}
	s.wait("it tells another voter than "+gone, func() bool { return voter(teller) != gone })
	require.Equal(t, version, teller.cluster.ReadyView().Electorate.Version, "it does not wait until the seat is given away")
	heard("they are heard without " + gone)
}
