package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/model"
)

// relayedSwarm returns what r5 knows of six online members, of which r1 to r4 are voters.
func relayedSwarm(relayed ...member.Index) *Snapshot {
	sn := snapshotOf(clustertest.FourVoters(5))
	sn.Started, sn.Members, sn.HasComponents = sn.Now.Add(-time.Hour), map[member.Index]gossip.Member{}, true
	sn.Leader, sn.LeaderKnown, sn.LeftUnheard = 1, true, func(member.Index) bool { return false }
	for i := range member.Index(6) {
		sn.Members[i] = gossip.Member{Index: i}
	}
	for _, i := range relayed {
		sn.Members[i] = gossip.Member{Index: i, Relayed: true}
	}
	return sn
}

func TestRelayedMembersAreOnlineWithoutAWarning(t *testing.T) {
	sn := relayedSwarm(0, 5)
	s := sn.Status(&Machine{Relay: network.RelayState{Reachability: network.OutboundOnly, Wanted: true, Relays: []member.Index{3, 1}}})
	require.Empty(t, s.Warnings)
	require.Equal(t, []member.ID{"r3", "r1"}, s.Self.Relays)
	require.True(t, s.Self.Relayed)
	require.Equal(t, model.MemberCounts{Total: 6, Robots: 6, Alive: 6, Relayed: 2}, s.Members)
	require.True(t, sn.Nodes().Nodes[0].Relayed)

	sn.Members[0] = gossip.Member{State: gossip.Dead, Relayed: true, Metered: true}
	w := sn.Nodes().Nodes[0]
	require.False(t, w.Relayed || w.Metered, "it is offline")
}

func TestARelayedVoterIsAWarning(t *testing.T) {
	s := relayedSwarm(2, 5).Status(&Machine{})
	require.Len(t, s.Warnings, 1)
	require.Equal(t, "voter_relayed", s.Warnings[0].Code)
	require.Regexp(t, `only through relays.*: r2$`, s.Warnings[0].Text)
	require.True(t, s.Quorum.OK)
}

func TestTheHintForTooFewReachableMembers(t *testing.T) {
	require.Contains(t, noVotersHint(electorate.BootstrapWait{Relayed: true}), "starling bootstrap --voters N")
}

func TestAMissingRelayReplacesTheWarningAlone(t *testing.T) {
	sn := relayedSwarm()
	sn.Members = nil
	s := sn.Status(&Machine{Alone: true, Relay: network.RelayState{Reachability: network.OutboundOnly, Wanted: true, Problem: "r1 is too old"}})
	require.Len(t, s.Warnings, 2)
	require.Equal(t, "no_relay", s.Warnings[0].Code)
	require.Contains(t, s.Warnings[0].Text, "r1 is too old")
	require.Contains(t, s.Warnings[1].Next, "needs a relay first", "the lost quorum does not suggest a revocation")
}
