package consensus

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// Links have no latency here, so any elapsed time comes from a Raft timer.
func TestCertificatesWaitForNoTimer(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		for range 5 {
			began := time.Now()
			index := s.propose(checkpoint())
			synctest.Wait()
			for i := range 4 {
				require.Equal(t, index, s.seats[i].r.Certified().Order.Index, "voter %d", i)
			}
			require.Zero(t, time.Since(began))
		}
	})
}

func TestRecheckSignsImmediatelyOnceTheCheckPasses(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		var here atomic.Bool
		s.mu.Lock()
		for i := range 4 {
			s.checker[i] = func(_, _ *rollout.State) error {
				if !here.Load() {
					return order.ErrInvalid
				}
				return nil
			}
		}
		s.mu.Unlock()
		index := s.propose(checkpoint())
		synctest.Wait()
		require.Less(t, s.seats[0].r.Certified().Order.Index, index)
		here.Store(true)
		for i := range 4 {
			s.seats[i].r.Recheck()
		}
		synctest.Wait()
		require.Equal(t, index, s.seats[0].r.Certified().Order.Index)
	})
}

func TestCommitNoticesStayWithinWhatWasAcknowledged(t *testing.T) {
	fs := followers{wake: make(chan struct{}, 1)}
	fs.accepted("a", "", &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, PrevLogTerm: 2, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5, Term: 3}}})
	fs.accepted("a", "", &raft.AppendEntriesRequest{Term: 3}) // a heartbeat carries no log position
	require.Empty(t, fs.due(3, 4), "it knows")
	require.Empty(t, fs.due(4, 9), "what it acknowledged to an earlier leader may be overwritten")
	due := fs.due(3, 9)
	require.Len(t, due, 1)
	require.Equal(t, raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 3, LeaderCommitIndex: 5}, due[0].next)

	fs.accepted("a", "", &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 3, LeaderCommitIndex: 5, Entries: []*raft.Log{{Index: 6, Term: 3}}})
	require.Empty(t, fs.due(3, 9), "one at a time")
	fs.sent("a")
	require.Len(t, fs.due(3, 9), 1)
	fs.sent("a")
	require.Empty(t, fs.due(3, 9), "once")
}
