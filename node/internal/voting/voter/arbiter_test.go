package voter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

// A new robot does not get a release that most robots have rolled back from. It does get a release
// that some robot runs, or that only a few have tried.
func TestNoCatchUpToAReleaseThatFailedEverywhere(t *testing.T) {
	n, v, bad := newVoter(t).arbiter, clustertest.FourVoters(1), manifest.Sum([]byte("1.1")) // six robots
	sequence := uint64(0)
	says := func(robot member.Index, runs manifest.Digest, result member.Result) {
		sequence++
		n.Health.Merge(&member.Health{Robot: robot, Boot: 1, Sequence: sequence, Component: "app", Release: bad, Running: runs, Result: result}, nil)
	}
	ask := func() string {
		return n.majorityRollbackRefusal(v, &order.Armed{Robot: 5, Component: "app", Release: bad, Empty: true})
	}
	require.Empty(t, ask())
	for i := range member.Index(3) {
		says(i, manifest.Digest{}, member.Failed)
	}
	require.Empty(t, ask(), "half of them may be unlike the others")
	says(3, manifest.Digest{}, member.Failed)
	require.Equal(t, "the release failed on 4 robots and runs on none: roll it back or ship a fix", ask())
	says(4, bad, member.Good)
	require.Empty(t, ask(), "it is good for somebody")
}

func TestConcurrentCatchUpsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, v := newVoter(t).arbiter, clustertest.FourVoters(3)
		ask := func(i member.Index) string { return n.grantCatchUp(v, &order.Armed{Robot: i, Component: "app"}, false) }
		const wait = "2 robots are between two releases already; wait"
		require.Empty(t, ask(0))
		require.Empty(t, ask(0), "it asks again")
		n.receiveReport(4, 1, "maps", member.Trial)
		require.Equal(t, wait, ask(5), "another voter has let one go")
		n.receiveReport(4, 2, "maps", member.Committed)
		require.Empty(t, ask(5))
		require.Equal(t, wait, ask(2))
		n.receiveReport(5, 1, "maps", member.Committed)
		require.Equal(t, wait, ask(2), "the report is about another component")
		n.receiveReport(5, 2, "app", member.Committed)
		require.Empty(t, ask(2))
		time.Sleep(catchUpTimeout + time.Second)
		require.Empty(t, ask(5), "nobody waits for ever")
	})
}

func TestSwitchedOffRobotsReleaseTheirCatchUpSlots(t *testing.T) {
	n, v := newVoter(t).arbiter, clustertest.FourVoters(3)
	ask := func(i member.Index) string { return n.grantCatchUp(v, &order.Armed{Robot: i, Component: "app"}, false) }
	require.Empty(t, ask(0))
	n.receiveReport(4, 1, "app", member.Trial)
	n.offline = func() member.Set { return member.Set{}.With(0).With(4) }
	require.NotEmpty(t, ask(5), "with continuous power, the release may have broken them")
	policy.Policy{IntermittentPower: true}.Store(v.Roster.Members)
	require.Empty(t, ask(5))
	require.Empty(t, ask(2))
	require.NotEmpty(t, ask(1), "the limit still applies to online robots")
}

func TestCatchUpSlotsAreGrantedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newVoter(t).arbiter
		ask := func(i member.Index, queue bool) string {
			return n.catchups.enter(&order.Armed{Robot: i, Component: "app"}, nil, 1, queue)
		}
		due := func() []member.Index {
			robots, _ := n.catchups.reserve(nil, time.Second)
			return robots
		}
		require.Empty(t, ask(5, true))
		require.NotEmpty(t, ask(9, false), "an older build cannot be woken")
		for _, i := range []member.Index{6, 7, 6, 8} {
			require.NotEmpty(t, ask(i, true))
		}
		require.Empty(t, due())
		n.receiveReport(5, 1, "app", member.Committed)
		require.Equal(t, []member.Index{6}, due())
		require.NotEmpty(t, ask(7, true), "the place is reserved")
		n.catchups.cancel(6)
		require.Equal(t, []member.Index{7}, due())
		time.Sleep(2 * time.Second)
		require.Equal(t, []member.Index{8}, due(), "the reservation has expired")
		require.Empty(t, ask(8, true))
	})
}

// receiveReport delivers a health report to the arbiter.
func (n *arbiter) receiveReport(robot member.Index, sequence uint64, component string, p member.Phase) {
	h := &member.Health{Robot: robot, Boot: 1, Sequence: sequence, Component: component, Phase: p}
	n.Health.Merge(h, nil)
	n.voterLock.observe(h)
	n.catchups.observe(h)
}

func TestVotersUpdateOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, v := newVoter(t).arbiter, clustertest.FourVoters(3)
		ask := func(robot member.Index, component string, sequence uint64) string {
			return n.grantLock(v, &order.Armed{Robot: robot, Component: component, Sequence: sequence})
		}
		const wait = "waiting: deciding robot r1 is updating"
		require.Empty(t, ask(1, "app", 10))
		require.Empty(t, ask(1, "app", 11), "it asks again")
		require.Equal(t, wait, ask(2, "app", 20))
		require.Equal(t, wait, ask(3, "app", 30), "this one too")
		require.Empty(t, ask(5, "app", 50), "it does not vote")
		require.Empty(t, n.grantLock(v, &order.Armed{Robot: 2, Component: "app", Empty: true}), "nothing of it would be missing")

		n.receiveReport(1, 11, "app", member.Staged)
		require.Equal(t, wait, ask(2, "app", 20), "a report from before it asked says nothing")
		n.receiveReport(1, 12, "app", member.Armed)
		n.receiveReport(1, 13, "maps", member.Committed)
		require.Equal(t, wait, ask(2, "app", 20), "another component is at rest")
		n.receiveReport(1, 14, "app", member.Trial)
		n.voterLock.granted = map[lockHolder]lockGrant{} // as after a restart
		require.Equal(t, wait, ask(2, "app", 20), "its report says that it is on trial")
		n.receiveReport(1, 15, "app", member.Reverting)
		require.Equal(t, wait, ask(2, "app", 20))
		n.receiveReport(1, 16, "app", member.Reverted)
		require.Empty(t, ask(2, "app", 20))
		require.Contains(t, ask(1, "app", 16), "deciding robot r2 is updating")

		time.Sleep(lockTimeout + time.Second)
		require.Empty(t, ask(1, "app", 16), "nobody waits for ever")
		n.voterLock.observe(&member.Health{Robot: 1, Component: "app", Phase: member.Trial, Sequence: 17, Leaving: true})
		require.Empty(t, ask(4, "app", 40), "one that is switched off is not waited for")
	})
}

// A voter that has just started and has not seen a leader permits no switch, because its log or
// another voter's may hold a change to the batch. The wait for a leader has a timeout.
func TestAVoterWaitsForALeaderBeforeItLetsRobotsSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := manifest.Ref{Version: "1.1", Counter: 2, Digest: manifest.Sum([]byte("1.1"))}
		n, v, robot := newVoter(t).arbiter, clustertest.FourVoters(1), clustertest.NewKey(t)
		v.Swarm, v.Key = "s", n.Cluster.Key()
		v.Order.Electorate.Voters[0].Key = n.Cluster.Key()
		v.Roster.Members[5].Key = envelope.KeyOf(robot)
		v.Order.Index, v.Order.Rollout = 7, &order.Rollout{Component: "app", Status: order.Running, Open: []byte{1 << 5}, Release: release}
		n.Cluster.Keeper.SetView(*v)
		ask := func(empty bool) *order.Ack {
			a := &order.Armed{
				Format: order.ArmFormat, Robot: 5, Index: 7, Order: v.Order.Digest(), Component: "app", Release: release.Digest, Empty: empty,
			}
			sealed := a.Seal("s").Sign(robot)
			answer, err := n.handleArm(t.Context(), envelope.KeyOf(robot), sealed.Encode())
			require.NoError(t, err)
			ack, err := order.OpenAck(answer, "s", v.Electorate.Voters[0], sealed.Digest())
			require.NoError(t, err)
			return ack
		}
		require.True(t, ask(true).OK, "nothing runs yet that could be missing")
		early := ask(false)
		require.False(t, early.OK)
		require.Zero(t, early.Index, "the robot takes it to be behind, and asks again")
		require.Equal(t, n.Cluster.Timing.Call/2, time.Since(n.Cluster.Started))
		for time.Since(n.Cluster.Started) < electionHeartbeats*n.Cluster.Timing.Heartbeat {
			early = ask(false)
		}
		require.True(t, early.OK, early.Reason)
		require.LessOrEqual(t, time.Since(n.Cluster.Started), electionHeartbeats*n.Cluster.Timing.Heartbeat+time.Second)
	})
}

// After a restart, a voter's earlier trial blocks other voters only until its report is overdue.
func TestATrialOfAnEarlierBootDoesNotBlockVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, v := newVoter(t).arbiter, clustertest.FourVoters(3)
		request := &order.Armed{Robot: 2, Component: "maps"}
		n.receiveReport(1, 1, "maps", member.Trial)
		n.Health.Merge(&member.Health{Robot: 1, Boot: 2, Sequence: 2, Component: "app"}, nil)
		require.NotEmpty(t, n.grantLock(v, request), "the report on maps may still arrive")
		time.Sleep(2 * time.Minute)
		n.Health.Merge(&member.Health{Robot: 1, Boot: 2, Sequence: 3, Component: "app"}, nil)
		require.Empty(t, n.grantLock(v, request))
	})
}

func TestARefusedLockHasACode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := manifest.Ref{Version: "1.1", Counter: 2, Digest: manifest.Sum([]byte("1.1"))}
		n, v, robot := newVoter(t).arbiter, clustertest.FourVoters(1), clustertest.NewKey(t)
		v.Swarm, v.Key = "s", n.Cluster.Key()
		v.Order.Electorate.Voters[0].Key, v.Roster.Members[2].Key = n.Cluster.Key(), envelope.KeyOf(robot)
		v.Order.Index, v.Order.Rollout = 7, &order.Rollout{Component: "app", Status: order.Running, Open: []byte{1 << 2}, Release: release}
		n.Cluster.Keeper.SetView(*v)
		time.Sleep(electionHeartbeats * n.Cluster.Timing.Heartbeat) // the voter stops waiting for a leader
		code := func() byte {
			a := &order.Armed{Format: order.ArmFormat, Robot: 2, Index: 7, Order: v.Order.Digest(), Component: "app", Release: release.Digest}
			response, err := n.handleQueue(t.Context(), envelope.KeyOf(robot), a.Seal("s").Sign(robot).Encode())
			require.NoError(t, err)
			return response[0]
		}
		require.Zero(t, code())
		n.voterLock.grant(lockHolder{3, "app"}, 1)
		require.EqualValues(t, LockHeld, code())
	})
}
