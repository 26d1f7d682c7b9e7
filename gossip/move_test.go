package gossip

import (
	"context"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// changeAddress replaces the address of a node's machine.
func (s *swarm) changeAddress(n *node, addr string) {
	s.net.mu.Lock()
	maps.DeleteFunc(s.net.hosts, func(_ netip.AddrPort, h *memhost) bool { return h == n.host })
	s.net.mu.Unlock()
	s.net.alias(addr, n.host)
}

// A running member that changes its address is found there by all members, including those that
// missed its leave message. It also finds them again.
func TestMove(t *testing.T) {
	for _, profile := range []Profile{LAN, Mesh, Narrow} {
		t.Run(profile.String(), func(t *testing.T) {
			inBubble(t, func(t *testing.T, s *swarm) {
				nodes := s.startAll(5, func(c *Config) { c.Profile, c.Seeds = profile, seedOnce(c.Seeds) })
				s.within(settle, "whole", func() bool { return allAlive(nodes) })
				nodes[3].delegateMu.Lock()
				former := nodes[3].delegate
				nodes[3].delegateMu.Unlock()
				for i, addr := range []string{"10.0.0.77:7946", "10.9.9.9:7946", "[fd00::5]:7946"} {
					s.changeAddress(nodes[3], addr)
					require.NoError(t, nodes[3].Move(addr))
					at := func() bool {
						for _, n := range nodes {
							if m, ok := n.Lookup(3); !ok || m.Addr() != addr {
								return false
							}
						}
						return allAlive(nodes)
					}
					t.Logf("move %d: %v", i, s.within(settle, "found at "+addr, at))
				}
				require.ErrorIs(t, nodes[3].Move("0.0.0.0:7946"), ErrConfig)
				require.ErrorIs(t, nodes[3].Move("somewhere"), ErrConfig)
				require.Empty(t, nodes[0].Conflicts(), "who moves is no clone")
				former.NotifyLeave(&memberlist.Node{Name: "0"})
				require.True(t, nodes[3].sees(0, Alive), "what it believed at its old address is over")
			})
		})
	}
}

// A node that moves out of range marks the other members dead, and later rejoins.
func TestNodeRejoinsAfterMovingOutOfRange(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(3)
		s.within(settle, "whole", func() bool { return allAlive(nodes) })
		s.net.lose(split(2))
		require.NoError(t, nodes[2].Move("10.0.0.50:7946"))
		s.within(2*time.Minute, "alone", func() bool { return nodes[2].sees(0, Dead) && nodes[2].sees(1, Dead) })
		s.net.lose(nil)
		s.changeAddress(nodes[2], "10.0.0.50:7946")
		s.within(3*time.Minute, "back", func() bool { return allAlive(nodes) })
	})
}

// A member that has left stays gone, even if its address changes.
func TestMoveAfterGoodbye(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(3)
		s.within(settle, "whole", func() bool { return allAlive(nodes) })
		require.NoError(t, nodes[2].Leave(t.Context()))
		require.NoError(t, nodes[2].Move("10.0.0.50:7946"))
		time.Sleep(time.Minute)
		m, ok := nodes[0].Lookup(member.Index(2))
		require.True(t, ok)
		require.Equal(t, Left, m.State)
	})
}

// Two unconnected nodes join through Meet. For an address without a member, the error gives the
// cause.
func TestMeetJoinsUnconnectedNodes(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		alone := func(c *Config) { c.Seeds = nil }
		nodes := s.startAll(3, alone)
		time.Sleep(time.Second)
		require.NoError(t, nodes[0].Meet(addrOf(1)))
		time.Sleep(5 * time.Minute)
		require.True(t, nodes[1].sees(0, Alive))
		require.False(t, nodes[1].sees(2, Alive))
		require.NoError(t, nodes[2].Meet(addrOf(1)))
		s.within(time.Minute, "all", func() bool { return allAlive(nodes) })

		require.Empty(t, nodes[0].Attempts())
		err := nodes[0].Meet("10.0.0.99:7946")
		require.ErrorIs(t, err, ErrNobody)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, []Attempt{{"10.0.0.99:7946", context.DeadlineExceeded}}, nodes[0].Attempts())
		require.ErrorIs(t, nodes[0].Meet("laptop"), ErrConfig)
		s.startAt(3, "10.0.0.99:7946", alone)
		require.NoError(t, nodes[0].Meet("10.0.0.99:7946"))
		require.Empty(t, nodes[0].Attempts(), "somebody is there")
		for i := range 2 * maxDialErrors {
			nodes[0].dialErrors.record(addrOf(i), err)
		}
		require.Len(t, nodes[0].Attempts(), maxDialErrors)
	})
}
