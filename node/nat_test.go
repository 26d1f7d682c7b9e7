package node

import (
	"cmp"
	"context"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

// A firewall is a network that can drop all incoming connections and packets.
type firewall struct {
	Network
	closed *atomic.Bool
}

func closedFirewall() firewall {
	f := firewall{OSNetwork{}, &atomic.Bool{}}
	f.closed.Store(true)
	return f
}

func (f firewall) Listen(ctx context.Context, addr string, c pace.Class) (net.Listener, error) {
	l, err := f.Network.Listen(ctx, addr, c)
	return firewalledListener{l, f.closed}, err
}

func (f firewall) ListenPacket(ctx context.Context, addr string, c pace.Class) (net.PacketConn, error) {
	p, err := f.Network.ListenPacket(ctx, addr, c)
	return firewalledPackets{p, f.closed}, err
}

type firewalledListener struct {
	net.Listener
	closed *atomic.Bool
}

func (l firewalledListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || !l.closed.Load() {
			return c, err
		}
		c.Close()
	}
}

type firewalledPackets struct {
	net.PacketConn
	closed *atomic.Bool
}

func (p firewalledPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if n, from, err := p.PacketConn.ReadFrom(b); err != nil || !p.closed.Load() {
			return n, from, err
		}
	}
}

// relayedEverywhere reports whether all running nodes see m online, and relayed or not as given.
func (s *swarm) relayedEverywhere(m *testNode, relayed bool) func() bool {
	return func() bool {
		return m.cluster.IsReady() && !slices.ContainsFunc(append([]*testNode{s.op}, s.robots...), func(o *testNode) bool {
			if !o.cluster.IsReady() {
				return true
			}
			g, known := o.cluster.Gossip.Lookup(m.cluster.View().Self)
			return !known || g.State != gossip.Alive || g.Relayed != relayed
		})
	}
}

func TestOutboundOnlyMembers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSteadySwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))

	s.op.stop()
	<-s.op.gone
	home := closedFirewall()
	s.op.cfg.Network = home
	s.op = s.start(s.op.cfg)
	s.wait("the laptop is relayed", s.relayedEverywhere(s.op, true))

	invite, err := s.op.Invite(s.ctx, InviteRequest{Labels: map[string]string{"model": "mk1"}})
	require.NoError(t, err)
	cfg := loopback(filepath.Join(s.dir, "lte"))
	cfg.Name, cfg.Invite, cfg.Network, cfg.Components = "lte", invite, closedFirewall(), []Component{s.component(cfg.Dir)}
	lte := s.start(cfg)
	s.robots = append(s.robots, lte)
	s.wait("a robot joins through a relay, and is relayed", s.relayedEverywhere(lte, true))
	require.Equal(t, network.OutboundOnly, lte.relay.State().Reachability)

	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("the rollout completes", func() bool { return s.status() == order.Finished })
	s.wait("all on 1.1.0", s.all("1.1.0"))
	s.wait("the laptop reaches the robot", func() bool { _, err := s.op.Own(s.ctx, "lte"); return err == nil })
	s.freezeAll(1, "a test")

	home.closed.Store(false)
	s.wait("the laptop returns to gossip", s.relayedEverywhere(s.op, false))
}

// defaultPorts redirects the default ports to those of a test node.
type defaultPorts struct {
	firewall
	real map[string]string
}

func (n defaultPorts) Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error) {
	return n.firewall.Dial(ctx, cmp.Or(n.real[addr], addr), c)
}

func TestFirstMemberJoinsALaptopBehindNAT(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 0)
	invite, err := s.op.Invite(s.ctx, InviteRequest{Role: "base"})
	require.NoError(t, err)
	s.op.stop()
	<-s.op.gone
	cfg := loopback(filepath.Join(s.dir, "base"))
	cfg.Name, cfg.Invite = "base", invite
	base := s.start(cfg)
	s.robots = append(s.robots, base)
	s.op.cfg.Network = defaultPorts{closedFirewall(), map[string]string{
		"127.0.0.1:7946": base.discovery.Ports.Streams.Addr().String(), "127.0.0.1:7947": base.rpc.Bulk.Addr().String(),
	}}
	s.op = s.start(s.op.cfg)
	s.wait("the laptop is ready", s.op.cluster.IsReady)

	_, err = s.op.Reach(s.ctx, "127.0.0.1")
	require.NoError(t, err)
	s.wait("the laptop is relayed by the base", s.relayedEverywhere(s.op, true))
}
