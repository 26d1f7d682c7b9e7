package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A starting robot has dozens of seeds. The first state exchange reveals all members, so no further
// exchange is needed.
func TestLateMemberNeedsOneStateExchange(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		const members = 30
		var addrs []string
		for i := range members {
			addrs = append(addrs, addrOf(i))
		}
		nodes := s.startAll(members, mesh)
		s.within(settle, "whole", func() bool { return allAlive(nodes) })
		late := s.start(members, mesh, func(c *Config) { c.Seeds = func() []string { return addrs } })
		time.Sleep(2 * Mesh.Rejoin())
		require.Len(t, late.Members(), members+1)
		require.LessOrEqual(t, late.Stats().JoinsTried, uint64(2))
	})
}

// Dead seeds do not long delay a robot from finding the only live one.
func TestLateMemberFindsTheOnlyLiveSeed(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		var addrs []string
		for i := range 60 {
			addrs = append(addrs, addrOf(i))
		}
		nodes := []*node{s.start(41, mesh), s.start(60, mesh, func(c *Config) { c.Seeds = func() []string { return addrs } })}
		s.within(2*time.Minute, "found", func() bool { return allAlive(nodes) })
	})
}
