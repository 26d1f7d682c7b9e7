package voter

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
)

// raftStreams connects a Replica to the other voters over the control host.
type raftStreams struct {
	control  *p2p.Host
	accepted chan *p2p.Stream // from handleRaftStream to Accept; a stream that is not accepted in time is reset
	done     chan struct{}    // closed by Close
	once     sync.Once
}

func newRaftStreams(control *p2p.Host) *raftStreams {
	return &raftStreams{control: control, accepted: make(chan *p2p.Stream), done: make(chan struct{})}
}

// Dial connects to the voter with this key.
func (s *raftStreams) Dial(ctx context.Context, to envelope.Key) (net.Conn, error) {
	return s.control.Open(ctx, to, raftProtocol)
}

// Accept waits for a voter's connection.
func (s *raftStreams) Accept() (net.Conn, envelope.Key, error) {
	select {
	case c := <-s.accepted:
		return c, c.Peer(), nil
	case <-s.done:
		return nil, envelope.Key{}, net.ErrClosed
	}
}

// Close unblocks Accept.
func (s *raftStreams) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// handleRaftStream passes a voter's stream to the running replica. If no replica is running, it
// resets the stream.
func (vt *Voter) handleRaftStream(ctx context.Context, c *p2p.Stream) {
	s := vt.streams.Load()
	if s == nil {
		vt.RPC.Reset(c)
		return
	}
	t := time.NewTimer(vt.Cluster.Timing.Call)
	defer t.Stop()
	select {
	case s.accepted <- c:
	case <-s.done:
		vt.RPC.Reset(c)
	case <-t.C:
		vt.RPC.Reset(c)
	case <-ctx.Done():
		vt.RPC.Reset(c)
	}
}
