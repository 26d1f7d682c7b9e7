package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// In its first seconds, a node has not contacted the other members yet. It must not report that
// they are offline or that it was revoked.
func TestStartingNodeReportsNoMemberOffline(t *testing.T) {
	voters := []order.Voter{{Member: 1}, {Member: 2}, {Member: 3}, {Member: 4}}
	v := &verified.View{Self: 5, Electorate: &order.Electorate{Version: 1, Voters: voters}}
	heard := func(states ...gossip.State) map[member.Index]gossip.Member {
		there := map[member.Index]gossip.Member{}
		for i, s := range states {
			there[member.Index(i+1)] = gossip.Member{State: s}
		}
		return there
	}
	for name, c := range map[string]struct {
		on    time.Duration
		there map[member.Index]gossip.Member
		finds bool
		text  string
	}{
		"nobody yet":   {time.Second, nil, true, "0 of 4 voters seen so far; this node has just started"},
		"one so far":   {time.Second, heard(gossip.Alive), true, "1 of 4 voters seen so far"},
		"two are dead": {time.Second, heard(gossip.Dead, gossip.Dead), false, "no quorum: 0 of 4 voters reachable, 3 needed"},
		"long enough":  {discoveryGrace, nil, false, "no quorum: 0 of 4 voters reachable, 3 needed"},
		"all there":    {time.Second, heard(gossip.Alive, gossip.Alive, gossip.Alive), false, "3 of 4 voters online, no leader yet"},
	} {
		t.Run(name, func(t *testing.T) {
			n := snapshotOf(v)
			n.Started, n.Members = n.Now.Add(-c.on), c.there
			q := n.Quorum()
			require.Equal(t, c.finds, n.stillDiscovering(&q))
			require.Contains(t, q.Text, c.text)
		})
	}
	require.Contains(t, noVotersHint(electorate.BootstrapWait{Enough: true}), "keep the robots switched on")
	require.Contains(t, noVotersHint(electorate.BootstrapWait{}), "starling invite")
}

// A robot without a network connection does not suggest that it was revoked.
func TestMissingNetworkPrecedesTheQuorumHint(t *testing.T) {
	alone := &model.Status{Members: model.MemberCounts{Alive: 1}}
	require.Contains(t, noQuorumHint(alone, []model.Warning{{Code: "no_network"}}), "connect this machine to the network first")
	require.Contains(t, noQuorumHint(alone, nil), "--rejoin")
	alone.Self.Operator = true
	require.Contains(t, noQuorumHint(alone, nil), "this laptop was revoked", "a laptop that is found again after starling restore")
}

func TestLeaderlessTimerRestartsAtEachLoss(t *testing.T) {
	var d LeaderlessTimer
	led, leaderless, few := &model.Quorum{OK: true, Leader: "r01"}, &model.Quorum{OK: true}, &model.Quorum{}
	at := time.Unix(1_800_000_000, 0)
	for _, c := range []struct {
		after time.Duration
		q     *model.Quorum
		want  time.Duration
	}{
		{0, led, 0}, {time.Hour, leaderless, 0}, {time.Minute, leaderless, time.Minute}, {time.Second, leaderless, time.Minute + time.Second},
		{time.Second, led, 0}, {time.Hour, leaderless, 0}, {time.Minute, few, 0}, {time.Minute, leaderless, 0},
	} {
		at = at.Add(c.after)
		require.Equal(t, c.want, d.Observe(c.q, at))
	}
}

// If voters are online but cannot reach each other, as behind an access point with client
// isolation, the warning names them and the remedy.
func TestVotersWithoutALeaderAreAWarning(t *testing.T) {
	s := &model.Status{Quorum: model.Quorum{OK: true, Voters: []model.Voter{{ID: "r01", Alive: true}, {ID: "r02"}, {ID: "r03", Alive: true}}}}
	var got warned
	warnLeaderless(&Machine{Leaderless: leaderlessWarnAfter - time.Second}, s, got.warn)
	require.Empty(t, got, "an election takes a moment")
	warnLeaderless(&Machine{Leaderless: leaderlessWarnAfter, Address: join.Address{Control: 7948}}, s, got.warn)
	require.Len(t, got, 1)
	require.Regexp(t, `^no_leader: .*r01, r03 are online.*turn off client isolation.*port 7948`, got[0])
}
