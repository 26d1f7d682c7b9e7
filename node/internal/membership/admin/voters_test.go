package admin

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/trust"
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
