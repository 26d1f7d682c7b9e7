package gossip

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLeave(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(4, mesh)
		s.within(settle, "whole", func() bool { return allAlive(nodes) })
		s.net.lose(split(1)) // member 0 misses the leave message
		time.Sleep(time.Second)
		require.NoError(t, nodes[3].Leave(t.Context()))
		require.NoError(t, nodes[3].Leave(t.Context()), "twice is once")
		s.halt(nodes[3])
		s.within(10*time.Second, "left", func() bool { return nodes[1].sees(3, Left) && nodes[2].sees(3, Left) })
		s.net.lose(nil)
		s.within(5*time.Minute, "told of it", func() bool { return nodes[0].sees(3, Left) })

		require.ErrorIs(t, nodes[3].Leave(t.Context()), ErrNotRunning)
		nodes[3] = s.start(3, mesh)
		s.within(3*time.Minute, "back", func() bool { return allAlive(nodes) })
	})
}

// A member changes its metadata and leaves immediately, while others change theirs. It is always
// seen as left, because the broadcast that memberlist loses is repeated.
func TestLeaveIsSeenDespiteConcurrentMetaChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(6)
		for round := range 8 { // a single round may miss the race
			s.within(settle, "whole", func() bool { return allAlive(nodes) })
			time.Sleep(time.Minute) // let all broadcasts finish
			for _, n := range nodes {
				n.SetMeta(Meta{Bulk: 4000, Control: 5000, Progress: uint8(round % 2), Health: HealthGood})
			}
			time.Sleep(time.Millisecond)
			said := make(chan error, 1)
			go func() { said <- nodes[5].Leave(t.Context()) }()
			time.Sleep(time.Millisecond)
			nodes[5].SetMeta(Meta{Bulk: 4000}) // while it is leaving
			require.NoError(t, <-said)
			require.True(t, nodes[5].sees(5, Left))
			s.halt(nodes[5])
			s.within(settle, "left", func() bool {
				return !slices.ContainsFunc(nodes[:5], func(n *node) bool { return !n.sees(5, Left) })
			})
			nodes[5] = s.start(5)
		}
	})
}

func TestLeaveAlone(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		n := s.start(0)
		time.Sleep(time.Second)
		require.NoError(t, n.Leave(t.Context()))
		n.SetMeta(Meta{Progress: 3})
		time.Sleep(time.Minute)
		require.Zero(t, n.Stats().MetaUpdates, "the departed say nothing")
	})
}

// When all members shut down together, no peer receives the last one's leave message. Leave must
// not wait long for that.
func TestLeaveAllAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(6)
		s.within(settle, "whole", func() bool { return allAlive(nodes) })
		began := time.Now()
		var all sync.WaitGroup
		for _, n := range nodes {
			all.Go(func() { _ = n.Leave(t.Context()) }) // fails if no peer received it
		}
		all.Wait()
		require.Less(t, time.Since(began), 2*leaveTimeout)
	})
}

func TestRestartedMemberLearnsOfAnEarlierLeave(t *testing.T) {
	inBubble(t, func(t *testing.T, s *swarm) {
		nodes := s.startAll(4, mesh)
		s.within(settle, "whole", func() bool { return allAlive(nodes) })
		s.halt(nodes[1])
		require.NoError(t, nodes[3].Leave(t.Context()))
		s.halt(nodes[3])
		s.halt(nodes[2]) // without calling Leave
		time.Sleep(10 * time.Minute)
		nodes[1] = s.start(1, mesh)
		s.within(5*time.Minute, "told of it", func() bool { return nodes[1].LeftUnheard(3) })
		require.False(t, nodes[1].LeftUnheard(2))
		nodes[3] = s.start(3, mesh)
		s.within(3*time.Minute, "back", func() bool { return !nodes[1].LeftUnheard(3) })
	})
}
