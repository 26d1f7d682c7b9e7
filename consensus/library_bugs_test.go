package consensus

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// hashicorp/raft#695: a heartbeat must not change the term while the main goroutine handles something else.
func TestHeartbeatsWaitForTheMainGoroutine(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4)
		for i := range 3 {
			s.start(i)
		}
		s.certified(s.propose(checkpoint()))
		at := (s.leader() + 1) % 3
		r, m, to := s.seats[at].r, s.capture(3), address(voter(at))
		term, release := r.Term(), make(chan struct{})
		r.engine.Load().raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
			if _, vote := o.Data.(raft.RequestVoteRequest); vote {
				<-release // on the main goroutine
			}
			return false
		}))
		require.Error(t, m.RequestVote("follower", to, &raft.RequestVoteRequest{RPCHeader: m.header()}, &raft.RequestVoteResponse{}))

		err := m.AppendEntries("follower", to, &raft.AppendEntriesRequest{RPCHeader: m.header(), Term: term + 100}, &raft.AppendEntriesResponse{})
		meanwhile := r.Term()
		close(release)
		require.Error(t, err, "it times out")
		require.Equal(t, term, meanwhile)
		s.until("the heartbeat is handled", func() bool { return r.Term() >= term+100 })
		s.certified(s.propose(checkpoint()))
	})
}

// hashicorp/raft#696: the second transfer to a lagging voter would block Raft.
func TestTransfersToALaggingVoterBlockNoProposal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		l, away := s.seats[s.leader()].r, voter((s.leader()+1)%4)
		s.hub.cut(away.Key, true)
		s.certified(s.propose(checkpoint()))
		time.Sleep(60 * testH) // Raft's backoff for that voter now outlasts several transfers
		for range 3 {
			require.Error(t, l.HandOverTo(t.Context(), []order.Voter{away}))
			require.NoError(t, l.Propose(t.Context(), checkpoint()))
		}
		require.NoError(t, l.HandOver(t.Context()))
		require.False(t, l.IsLeader())
	})
}

// hangingStreams blocks the dials to one voter until it is closed, whatever their timeout.
type hangingStreams struct {
	*port
	to *atomic.Pointer[envelope.Key]
}

func (h hangingStreams) Dial(ctx context.Context, to envelope.Key) (net.Conn, error) {
	if k := h.to.Load(); k != nil && *k == to {
		<-h.done
		return nil, net.ErrClosed
	}
	return h.port.Dial(ctx, to)
}

// hashicorp/raft#696: a transfer that never ends makes Raft reject every proposal.
func TestALeaderThatIsStuckInATransferStops(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s, hangs := newSwarm(t, 4), &atomic.Pointer[envelope.Key]{}
		for i := range 4 {
			c := s.config(i)
			c.Streams = hangingStreams{c.Streams.(*port), hangs}
			r, err := New(c)
			require.NoError(t, err)
			s.run(i, r)
		}
		s.certified(s.propose(checkpoint()))
		s.sameState(0, 1, 2, 3)
		at := s.leader()
		l, to := s.seats[at].r, voter((at+1)%4)
		hangs.Store(&to.Key)
		s.hub.cut(to.Key, true)
		l.engine.Load().guard.CloseStreams()
		require.Error(t, l.HandOverTo(t.Context(), []order.Voter{to}))
		require.ErrorAs(t, l.Propose(t.Context(), checkpoint()), &ErrNotLeader{})
		time.Sleep(10 * testH)
		require.True(t, l.IsLeader(), "a slow transfer is no reason to stop")
		require.Error(t, l.HandOver(t.Context()), "a rejected transfer does not extend the wait")

		time.Sleep(10 * testH)
		require.ErrorAs(t, l.Propose(t.Context(), checkpoint()), &ErrNotLeader{})
		require.ErrorIs(t, s.ends(at), errTransferStuck)
		require.Error(t, s.stop(at))
		s.start(at)
		s.certified(s.propose(checkpoint()))
	})
}

// hashicorp/raft#697: a deposed leader's uncommitted entries reach the index of the snapshot that it receives.
func TestASnapshotReplacesUncommittedEntriesOnce(t *testing.T) {
	for _, beyond := range []int{-1, 0, 3} {
		t.Run(fmt.Sprint(beyond), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				s := newSwarm(t, 4)
				s.every = 8
				s.found()
				s.certified(s.propose(checkpoint()))
				old := s.leader()
				term := s.seats[old].r.Term()
				require.NoError(t, s.stop(old))
				for range 20 {
					s.certified(s.propose(checkpoint()))
				}
				time.Sleep(20 * testH) // lets the compaction finish
				snapshot := int(s.seats[s.leader()].r.lastSnapshot.Load())

				d, err := openDisk(s.seats[old].dir, quietLog(), nil)
				require.NoError(t, err)
				for int(d.end()) < snapshot+beyond {
					require.NoError(t, d.StoreLog(&raft.Log{Index: d.end() + 1, Term: term, Type: raft.LogNoop}))
				}
				require.NoError(t, d.Close())

				if s.start(old); beyond >= 0 {
					require.ErrorIs(t, s.ends(old), ErrDiverged)
					require.ErrorIs(t, s.ends(old), errReplacedTail)
					require.Error(t, s.stop(old))
					require.Equal(t, 1, s.snapshots(old))
					s.start(old)
				}
				s.certified(s.propose(checkpoint()))
				s.sameState(0, 1, 2, 3)
				require.NoError(t, s.stop(old))
			})
		})
	}
}

// hashicorp/raft#697: a leader that has missed a response sends the same snapshot again, after the
// follower has stored later entries. Raft would panic when a leader commits those entries.
func TestARepeatedSnapshotReplacesLaterEntries(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4)
		s.start(0)
		m, to := s.capture(3), address(voter(0))
		const term = 2
		_, state, snap := certifiedSnapshot(t, 4)
		install := func() error {
			data := canonical.Encode(snap)
			return m.InstallSnapshot("follower", to, &raft.InstallSnapshotRequest{
				RPCHeader: m.header(), SnapshotVersion: 1, Term: term, LastLogIndex: state.Index, LastLogTerm: term,
				Configuration: raft.EncodeConfiguration(configuration(s.genesis.Order.Electorate)), Size: int64(len(data)),
			}, &raft.InstallSnapshotResponse{}, bytes.NewReader(data))
		}
		appends := func(index, commit uint64) bool {
			var resp raft.AppendEntriesResponse
			err := m.AppendEntries("follower", to, &raft.AppendEntriesRequest{
				RPCHeader: m.header(), Term: term, PrevLogEntry: index - 1, PrevLogTerm: term, LeaderCommitIndex: commit,
				Entries: []*raft.Log{{Index: index, Term: term, Type: raft.LogNoop}},
			}, &resp)
			return err == nil && resp.Success
		}
		require.NoError(t, install())
		require.True(t, appends(state.Index+1, 0))

		time.Sleep(time.Millisecond) // Raft names a snapshot by its time
		_ = install()                // the replica may close the connection before it responds
		require.False(t, appends(state.Index+2, state.Index+2))
		require.ErrorIs(t, s.ends(0), errReplacedTail)
		require.Error(t, s.stop(0))

		s.start(0)
		m.CloseStreams()
		require.True(t, appends(state.Index+1, state.Index+1))
		require.NoError(t, s.stop(0))
	})
}
