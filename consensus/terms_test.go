package consensus

import (
	"io"
	"math"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestHeartbeatsCannotInflateTheTerm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4)
		for i := range 3 {
			s.start(i)
		}
		s.certified(s.propose(checkpoint()))
		before := s.seats[0].r.Term()
		m := s.capture(3)
		for _, term := range []uint64{math.MaxUint64, math.MaxUint64 / 4, before + maxTermLeap + 1} {
			err := m.AppendEntries("victim", address(voter(0)), &raft.AppendEntriesRequest{RPCHeader: m.header(), Term: term}, &raft.AppendEntriesResponse{})
			require.ErrorContains(t, err, "invalid Raft request")
		}
		require.Equal(t, before, s.seats[0].r.Term())
		require.NoError(t, m.AppendEntries("victim", address(voter(0)), &raft.AppendEntriesRequest{RPCHeader: m.header(), Term: before + 1}, &raft.AppendEntriesResponse{}))
		require.Equal(t, before+1, s.seats[0].r.Term(), "an ordinary one counts")
		m.Close()
		m.CloseStreams()
		s.certified(s.propose(checkpoint()))
	})
}

// termInflater accepts connections for a compromised voter that never dials.
type termInflater struct{ *port }

func (a termInflater) Addr() net.Addr { return voterAddr("termTeller") }
func (a termInflater) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, net.ErrClosed
}
func (a termInflater) Accept() (net.Conn, error) {
	c, _, err := a.port.Accept()
	if err != nil {
		return nil, err
	}
	_, err = io.ReadFull(c, make([]byte, len((&streamLayer{}).hello("robot-3"))))
	return c, err
}

func TestResponsesCannotInflateTheTerm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4)
		p := s.hub.port(voter(3).Key)
		liar := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: termInflater{p}, MaxRPCsInFlight: 1, Timeout: 5 * testH, Logger: newBridge(quietLog())})
		done, asked := make(chan struct{}), map[string]int{}
		go func() {
			defer close(done)
			for {
				select {
				case <-t.Context().Done():
					return
				case <-p.done:
					return
				case c := <-liar.Consumer():
					switch c.Command.(type) {
					case *raft.RequestPreVoteRequest:
						asked["before an election"]++
						c.Respond(&raft.RequestPreVoteResponse{Term: math.MaxUint64}, nil)
					case *raft.RequestVoteRequest:
						asked["in an election"]++
						c.Respond(&raft.RequestVoteResponse{Term: math.MaxUint64}, nil)
					case *raft.AppendEntriesRequest:
						asked["by a leader"]++
						c.Respond(&raft.AppendEntriesResponse{Term: math.MaxUint64}, nil)
					default:
						c.Respond(nil, io.ErrUnexpectedEOF)
					}
				}
			}
		}()
		for i := range 3 {
			s.start(i)
		}
		for range 10 { // an election may end before it responds
			s.certified(s.propose(checkpoint()))
			was := s.leader()
			s.hub.cut(voter(was).Key, true)
			time.Sleep(5 * testH)
			s.hub.cut(voter(was).Key, false)
		}
		for i := range 3 {
			require.Less(t, s.seats[i].r.Term(), uint64(100), "seat %d", i)
		}
		liar.Close()
		liar.CloseStreams()
		s.hub.cut(voter(3).Key, true)
		require.NoError(t, p.Close())
		<-done
		require.Len(t, asked, 3, "%v", asked)
	})
}

// A new voter accepts a term that is already high.
func TestANewVoterFollowsAHighTerm(t *testing.T) {
	g := newGuard(nil, func() uint64 { return 0 }, nil, nil)
	require.NoError(t, g.checkTerm(30*maxTermLeap))
	require.Error(t, g.checkTerm(math.MaxUint64/4))
	g.term = func() uint64 { return 1 }
	require.Error(t, g.checkTerm(30*maxTermLeap))
}

// partialSnapshot is a reader that delivers part of a snapshot and then blocks until it is closed.
type partialSnapshot struct {
	begun atomic.Bool
	end   chan struct{}
}

func (h *partialSnapshot) Read(b []byte) (int, error) {
	if !h.begun.Swap(true) {
		return copy(b, "starling"), nil
	}
	<-h.end
	return 0, io.ErrUnexpectedEOF
}

// The leader loses power while sending a snapshot, and another voter is offline.
func TestInterruptedSnapshotDoesNotBlockAVoter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4)
		for i := range 3 {
			s.start(i)
		}
		s.certified(s.propose(checkpoint()))
		victim := (s.leader() + 1) % 3
		r, m, h := s.seats[victim].r, s.capture(3), &partialSnapshot{end: make(chan struct{})}
		sent := make(chan error, 1)
		go func() {
			sent <- m.InstallSnapshot("victim", address(voter(victim)), &raft.InstallSnapshotRequest{
				RPCHeader: m.header(), SnapshotVersion: 1, Term: r.Term(), LastLogIndex: 9, LastLogTerm: 1,
				Configuration: raft.EncodeConfiguration(configuration(s.genesis.Order.Electorate)), Size: 5000,
			}, &raft.InstallSnapshotResponse{}, h)
		}()
		time.Sleep(10 * testH)
		require.True(t, h.begun.Load())
		for range 5 {
			index := s.propose(checkpoint()) // needs all three
			s.certified(index)
		}
		close(h.end)
		require.Error(t, <-sent)
		s.certified(s.propose(checkpoint()))
	})
}

// The disk stored a truncation of the log's tail, but not the replacement entries.
func TestFollowerCatchesUpAfterATornTruncation(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.certified(s.propose(checkpoint()))
		victim := (s.leader() + 1) % 4
		s.hub.cut(voter(victim).Key, true)
		e := s.seats[victim].r.engine.Load()
		last := e.raft.LastIndex()
		e.disk.applied = func() uint64 { return 0 } // as if it were not committed
		require.NoError(t, e.disk.DeleteRange(last, last))
		s.hub.cut(voter(victim).Key, false)
		require.ErrorIs(t, s.ends(victim), ErrDiverged)
		require.Error(t, s.stop(victim))
		s.start(victim)
		index := s.propose(checkpoint())
		s.until("the follower has caught up", func() bool { return s.seats[victim].r.State().Index >= index })
	})
}
