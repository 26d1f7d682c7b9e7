package node

import (
	"context"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/artifacts/pace"
)

// A starvedNetwork discards what the bulk host sends while starved is set, as a saturated channel delays it.
type starvedNetwork struct {
	Network
	starved *atomic.Bool
}

func (n starvedNetwork) Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr, c)
	if err != nil || c != pace.Bulk {
		return conn, err
	}
	return starvedConn{conn, n.starved}, nil
}

func (n starvedNetwork) Listen(ctx context.Context, addr string, c pace.Class) (net.Listener, error) {
	l, err := n.Network.Listen(ctx, addr, c)
	if err != nil || c != pace.Bulk {
		return l, err
	}
	return starvedListener{l, n.starved}, nil
}

type starvedListener struct {
	net.Listener
	starved *atomic.Bool
}

func (l starvedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return starvedConn{conn, l.starved}, nil
}

type starvedConn struct {
	net.Conn
	starved *atomic.Bool
}

func (c starvedConn) Write(b []byte) (int, error) {
	if c.starved.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestAnOrderReachesARobotWhoseBulkPortIsStarved(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 6, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	robot, network := s.nonVoter(), starvedNetwork{OSNetwork{}, &atomic.Bool{}}
	robot.stop()
	<-robot.gone
	robot.cfg.Network = network
	robot = s.restart(robot)
	s.wait("the robot has the swarm state", func() bool { return robot.cluster.IsReady() && robot.cluster.View().Order != nil })

	network.starved.Store(true)
	star := filepath.Join(s.dir, "1.1.0.star")
	s.publish(s.build("1.1.0", star), star)
	published := s.op.cluster.View().Pointer()
	s.wait("the new order has arrived", func() bool { return !robot.cluster.View().Pointer().Before(published) })
}
