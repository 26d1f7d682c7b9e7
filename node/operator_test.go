package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A generation starts with robots that are on: a seat of one that is off would only
// be missing.
func TestFoundersAreRobotsThatAreOn(t *testing.T) {
	r := &member.Roster{Members: []member.Member{
		{Index: 0, ID: "op", Role: member.Operator}, {Index: 1, ID: "off"}, {Index: 2, ID: "r02"}, {Index: 3, ID: "gone", Revoked: true},
		{Index: 4, ID: "novote", NoVote: true}, {Index: 5, ID: "r05"}, {Index: 6, ID: "base", Role: member.Base}, {Index: 7, ID: "left"}, {Index: 8, ID: "r08"}, {Index: 9, ID: "r09"},
	}}
	there := map[member.Index]gossip.Member{}
	for _, i := range []member.Index{0, 2, 3, 4, 5, 6, 8, 9} {
		there[i] = gossip.Member{Index: i, State: gossip.Alive}
	}
	there[7] = gossip.Member{Index: 7, State: gossip.Left}
	v := &verified.View{Roster: r, Self: 0}
	var names []string
	for _, s := range founders(v, there, electorate.FoundingVoters) {
		names = append(names, s.Server)
	}
	require.Equal(t, []string{"r02", "r05", "base", "r08"}, names)
	require.Contains(t, beforeVoters(v, there), "waiting for op to start the swarm")
	other := &verified.View{Roster: r, Self: 4}
	require.Contains(t, beforeVoters(other, there), "waiting for op to start the swarm")
	delete(there, founder)
	require.Contains(t, beforeVoters(v, there), "waiting for op to start the swarm", "the founder itself")
	require.Equal(t, "op made the swarm and starts it: switch it on; without it: starling begin on another operator's node", beforeVoters(other, there))

	delete(there, 8)
	delete(there, 9)
	require.Len(t, founders(v, there, electorate.FoundingVoters), 3)
	require.Equal(t, "the swarm starts when 4 robots that may decide are on; 3 of 7 are: switch on 1 of off, left, r08, r09", beforeVoters(v, there))
	v.Roster = &member.Roster{Members: r.Members[:3]}
	require.Equal(t, "the swarm starts when 4 robots that may decide have joined and are on; 2 have joined, and of them off is off or out of reach", beforeVoters(v, there))
	v.Roster = &member.Roster{Members: r.Members[:1]}
	require.Equal(t, "the swarm starts when 4 robots that may decide have joined; 0 have", beforeVoters(v, there))
}

// Two operators' nodes that do not hear each other yet must not both write a genesis.
func TestOnlyTheFounderStartsUnasked(t *testing.T) {
	require.True(t, startsUnasked(&verified.View{Self: founder}))
	require.False(t, startsUnasked(&verified.View{Self: 3}), "another operator's node")
	require.False(t, startsUnasked(&verified.View{Self: founder, Order: &order.Order{}}), "there is one")
}
