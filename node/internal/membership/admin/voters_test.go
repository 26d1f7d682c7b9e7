package admin

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

func TestWhichLaptopsCanBeChosenAsVoters(t *testing.T) {
	for spare, allowed := range map[string]bool{"": true, "yes": true, cluster.SpareCI: false} {
		laptop := member.Member{ID: "ana", Role: member.Operator, NoVote: true, Labels: map[string]string{cluster.SpareLabel: spare}}
		v := &verified.View{ID: laptop.ID, Roster: &member.Roster{Members: []member.Member{laptop}}}
		_, err := requestedVoters(v, nil, []member.ID{Laptop})
		require.Equal(t, allowed, err == nil, "spare=%s: %v", spare, err)
		require.Equal(t, allowed, len(automaticVoters(v, nil)) == 1, "spare=%s", spare)

		other := member.Member{ID: "lee", Index: 1, Role: member.Operator}
		v = &verified.View{ID: other.ID, Self: other.Index, Roster: &member.Roster{Members: []member.Member{laptop, other}}}
		_, err = requestedVoters(v, nil, []member.ID{laptop.ID})
		require.Equal(t, spare == "", err == nil, "chosen by another laptop, spare=%s: %v", spare, err)
	}
}

func TestARobotNamedLaptopIsChosenInsteadOfThisNode(t *testing.T) {
	v := &verified.View{ID: "op", Roster: &member.Roster{Members: []member.Member{{ID: "op", Role: member.Operator}, {ID: Laptop, Index: 1}}}}
	seats, err := requestedVoters(v, map[member.Index]gossip.Member{1: {Index: 1, State: gossip.Alive}}, []member.ID{Laptop})
	require.NoError(t, err)
	require.Equal(t, []order.Voter{{Member: 1, Server: string(Laptop)}}, seats)
}

func TestRobotThatJoinedWithNoVoteCannotBeChosenAsVoter(t *testing.T) {
	v := &verified.View{ID: "op", Roster: &member.Roster{Members: []member.Member{
		{ID: "op", Role: member.Operator},
		{ID: "r01", Index: 1, Role: member.Robot},
		{ID: "r02", Index: 2, Role: member.Robot, NoVote: true},
	}}}
	_, err := requestedVoters(v, nil, []member.ID{"r01"})
	require.NoError(t, err)
	_, err = requestedVoters(v, nil, []member.ID{"r01", "r02"})
	require.ErrorContains(t, err, "r02 cannot be a voter: it has joined without the right to vote")
}

func TestTheLaptopVotesOnlyWithNoneOrTwoOthers(t *testing.T) {
	v, online := clustertest.FourVoters(0), map[member.Index]gossip.Member{}
	v.ID, v.Roster.Members[0].ID, v.Roster.Members[0].Role = "op", "op", member.Operator
	for i, want := range [][]member.ID{{"op"}, {"r1"}, {"r1", "r2", "op"}, {"r1", "r2", "r3"}, {"r1", "r2", "r3", "r4"}, {"r1", "r2", "r3", "r4"}} {
		online[member.Index(i)] = gossip.Member{State: gossip.Alive}
		require.Equal(t, want, automaticVoters(v, online))
	}
}

func TestAChangeOfVotersListsItsRisks(t *testing.T) {
	v := clustertest.FourVoters(0)
	v.Roster.Members[0].Role = member.Operator
	members := map[member.Index]gossip.Member{
		1: {State: gossip.Suspect, Meta: gossip.Meta{Level: feature.FixedVoters}},
		2: {State: gossip.Dead},
		4: {State: gossip.Alive, Meta: gossip.Meta{Level: feature.FixedVoters - 1}},
	}
	seats := append([]order.Voter{{Member: v.Self}}, v.Electorate.Voters...)
	change := describeVoters(v, members, seats, true)
	require.Equal(t, []member.ID{"r2", "r3"}, change.Offline)
	require.Equal(t, []member.ID{"r0"}, change.Laptops)
	require.Equal(t, []member.ID{"r4"}, change.Outdated)
	require.Empty(t, describeVoters(v, members, seats, false).Outdated, "every build supports the automatic choice")
}

// failingLimiter makes every request fail before it is sent.
type failingLimiter struct{}

func (failingLimiter) Wait(context.Context, pace.Class, int) error { return errors.New("not sent") }

// Gossip still shows a quorum for some seconds after the voters have gone offline.
func TestUnreachableVotersConfirmNothing(t *testing.T) {
	c := clustertest.Mixed(t)
	c.Gossip, _ = clustertest.Gossip(t, 5)
	v := *c.View()
	v.Split.Ordered = &trust.Set{}
	c.Keeper.SetView(v)
	ad := New(Config{Cluster: c, Voter: voter.New(voter.Config{Cluster: c, RPC: &rpc.Client{Cluster: c, Limiter: failingLimiter{}}})})
	_, confirmed, err := ad.newestView(t.Context(), c.View(), true, false)
	require.NoError(t, err)
	require.False(t, confirmed)
}
