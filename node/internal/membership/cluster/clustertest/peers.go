package clustertest

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
)

// The node keys of the peers in the swarm of Mixed. Person is an operator's laptop, Job is a CI job,
// Revoked is a revoked laptop, and Stranger has never been a member.
var Person, Job, Base, Robot, Revoked, Stranger = public(100), public(101), public(102), public(103), public(104), public(105)

func public(n byte) envelope.Key { return envelope.KeyOf(Key(n)) }

// Mixed returns the state of a ready robot, member 5, in a swarm with one peer of each kind. Robot
// is the only voter.
func Mixed(t *testing.T) *cluster.State {
	v := View(1, func(o *order.Order) { o.Electorate.Voters = []order.Voter{{Member: 3, Key: Robot}} })
	v.Self, v.ID, v.Key = 5, "self", public(200)
	v.Roster.Members = []member.Member{
		{Index: 0, ID: "person", Key: Person, Role: member.Operator},
		{Index: 1, ID: "job", Key: Job, Role: member.Operator, Labels: map[string]string{cluster.SpareLabel: cluster.SpareCI}},
		{Index: 2, ID: "base", Key: Base, Role: member.Base},
		{Index: 3, ID: "robot", Key: Robot},
		{Index: 4, ID: "revoked", Key: Revoked, Role: member.Operator, Revoked: true},
		{Index: 5, ID: "self", Key: v.Key},
	}
	c := State(t, v)
	c.MarkLoaded()
	c.MarkReady()
	return c
}

// RequireOnly calls served for each peer of Mixed, and requires true for exactly the allowed peers.
func RequireOnly(t *testing.T, served func(peer envelope.Key) bool, allowed ...envelope.Key) {
	t.Helper()
	for name, peer := range map[string]envelope.Key{"person": Person, "job": Job, "base": Base, "robot": Robot, "revoked": Revoked, "stranger": Stranger} {
		require.Equal(t, slices.Contains(allowed, peer), served(peer), name)
	}
}

// Gossip returns a member of gossip on loopback, and its address. The member runs until the test
// ends, and joins the members at the addresses in seeds.
func Gossip(t *testing.T, self member.Index, seeds ...string) (m *gossip.Membership, addr string) {
	packets, streams := listen(t)
	m, err := gossip.New(gossip.Config{
		Self: self, Swarm: "orchard-3", Keys: [][]byte{make([]byte, gossip.KeyBytes)}, Profile: gossip.Local,
		Packets: packets, Streams: streams, Seeds: func() []string { return seeds },
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		},
	})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- m.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	return m, streams.Addr().String()
}

// listen opens the same free port for UDP and TCP.
func listen(t *testing.T) (net.PacketConn, net.Listener) {
	for {
		streams, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		packets, err := net.ListenPacket("udp", streams.Addr().String())
		if err == nil {
			return packets, streams
		}
		require.ErrorIs(t, err, syscall.EADDRINUSE)
		require.NoError(t, streams.Close())
	}
}
