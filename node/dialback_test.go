package node

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

// countedDials counts the dials to one address.
type countedDials struct {
	Network
	addr  string
	count *atomic.Int32
}

func (n countedDials) Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error) {
	if addr == n.addr {
		n.count.Add(1)
	}
	return n.Network.Dial(ctx, addr, c)
}

func TestDialBackProbesOnlyKnownAddresses(t *testing.T) {
	t.Parallel()
	const dialedBack, notDialed, inconclusive = 1, 2, 3
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()
	dials := countedDials{OSNetwork{}, other.Addr().String(), &atomic.Int32{}}

	s := newSwarm(t, 0)
	s.op.stop()
	<-s.op.gone
	s.op.cfg.Network = dials
	s.op = s.start(s.op.cfg)
	s.wait("the founder is ready", s.op.cluster.IsReady)
	robot := s.addRobot("r01")
	s.wait("the robot is reachable", func() bool { return robot.relay.State().Reachability == network.Reachable })
	// Either side may have dialed. Only a connection from the robot shows that it has no NAT.
	s.wait("the robot has dialed the founder", func() bool {
		if len(s.op.rpc.Control.From(robot.cluster.Key())) > 0 {
			return true
		}
		if len(robot.rpc.Control.To(s.op.cluster.Key())) == 0 {
			robot.rpc.Control.Disconnect(s.op.cluster.Key())
			require.NoError(t, robot.rpc.Control.Connect(s.ctx, s.op.cluster.Key()))
		}
		return false
	})
	request := func(addr string) int {
		response, err := robot.rpc.Call(s.ctx, s.op.cluster.Key(), "/starling/dial-back/1", []byte(addr), 1)
		require.NoError(t, err)
		return int(response[0])
	}

	require.Equal(t, inconclusive, request(dials.addr), "gossip may still deliver the port")
	// The robot's own checks name a known address, which restarts the time that gossip gets.
	s.wait("the unknown address is refused", func() bool { return request(dials.addr) == notDialed })
	require.Zero(t, dials.count.Load())

	own := robot.rpc.Control.Addr().String()
	s.wait("the known address is probed", func() bool { return request(own) == dialedBack })
	for n := 0; request(own) != inconclusive; n++ {
		require.Less(t, n, 200, "there is no rate limit")
	}
	s.wait("the limit allows another probe", func() bool { return request(own) == dialedBack })
}
