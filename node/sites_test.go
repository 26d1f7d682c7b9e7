package node

import (
	"bytes"
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

func siteConfig(s *swarm, name string, m *siteMachine) Config {
	return Config{Dir: filepath.Join(s.dir, name), Name: name, Profile: "local", Network: m, InterfaceKinds: map[string]InterfaceKind{"tap0": InterfaceTunnel}}
}

// newSiteSwarm starts only the operator's node, on the given machine.
func newSiteSwarm(t *testing.T, m *siteMachine, further ...string) *swarm {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(cancel)
	s := &swarm{t: t, ctx: ctx, dir: t.TempDir(), owner: newKey(t), operator: newKey(t)}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(s.owner)}, 1, []envelope.Key{envelope.KeyOf(s.operator)}, s.signers(), time.Now())
	require.NoError(t, err)
	cfg := siteConfig(s, "op", m)
	cfg.OperatorKey, cfg.Addresses = s.operator, further
	require.NoError(t, verified.InitSwarm(cfg.Dir, "orchard-3", "op", b, s.operator))
	s.op = s.start(cfg)
	s.wait("operator ready", s.op.cluster.IsReady)
	return s
}

func (s *swarm) joinAtSite(name string, m *siteMachine) *testNode {
	cfg := siteConfig(s, name, m)
	var err error
	cfg.Invite, err = s.op.Invite(s.ctx, InviteRequest{NoVote: true})
	require.NoError(s.t, err)
	n := s.start(cfg)
	s.wait(name+" joins", n.cluster.IsReady)
	return n
}

// seesOnly reports whether exactly the given other nodes are online for n, and none is relayed.
func (n *testNode) seesOnly(others ...*testNode) bool {
	if !n.cluster.IsReady() {
		return false
	}
	online := slices.DeleteFunc(slices.Clone(n.cluster.Gossip.Members()), func(g gossip.Member) bool { return g.State > gossip.Suspect })
	return len(online) == len(others)+1 && !slices.ContainsFunc(append(others, n), func(o *testNode) bool {
		g, known := n.cluster.Gossip.Lookup(o.cluster.Membership.Index)
		return !known || g.State != gossip.Alive || g.Relayed || g.Host != o.discovery.Host()
	})
}

// Every machine has a tunnel to a hub, and both sites use the same local addresses.
func TestTwoSitesWithATunnelOnEveryMachine(t *testing.T) {
	t.Parallel()
	world := &sites{}
	s := newSiteSwarm(t, world.add("a", "192.168.1.10", "10.8.0.10", InterfaceWired))
	op, a1 := s.op, s.joinAtSite("a1", world.add("a", "192.168.1.11", "10.8.0.11", InterfaceWireless))
	s.wait("site a is complete", func() bool { return op.seesOnly(a1) && a1.seesOnly(op) })
	require.Equal(t, "192.168.1.11", a1.discovery.Host(), "one site needs no tunnel")
	require.Equal(t, network.Path{Local: true, Own: InterfaceWired}, op.discovery.Paths.To(a1.cluster.Key()), "no addresses were exchanged")
	s.wait("a robot learns the link of the operator's node on demand", func() bool { return a1.discovery.Paths.To(op.cluster.Key()).Peer == InterfaceWired })

	b1 := s.joinAtSite("b1", world.add("b", "192.168.1.11", "10.8.0.21", InterfaceWired))
	b2 := s.joinAtSite("b2", world.add("b", "192.168.1.12", "10.8.0.22", InterfaceWireless))
	inTunnel := func() bool {
		return !slices.ContainsFunc([]*testNode{op, a1, b1, b2}, func(n *testNode) bool { return !siteTunnel.Contains(netip.MustParseAddr(n.discovery.Host())) })
	}
	whole := func() bool {
		return op.seesOnly(a1, b1, b2) && a1.seesOnly(op, b1, b2) && b1.seesOnly(op, a1, b2) && b2.seesOnly(op, a1, b1)
	}
	s.wait("all advertise the tunnel", func() bool { return inTunnel() && whole() })
	for _, c := range []struct {
		from, to *testNode
		first    string
		path     network.Path
	}{
		{op, a1, "192.168.1.11", network.Path{Local: true, Own: InterfaceWired, Peer: InterfaceWireless}},
		{a1, op, "192.168.1.10", network.Path{Local: true, Own: InterfaceWireless, Peer: InterfaceWired}},
		{b1, b2, "192.168.1.12", network.Path{Local: true, Own: InterfaceWired, Peer: InterfaceWireless}},
		{b2, b1, "192.168.1.11", network.Path{Local: true, Own: InterfaceWireless, Peer: InterfaceWired}},
		{op, b1, "10.8.0.21", network.Path{Tunnel: true, Own: InterfaceWired, Peer: InterfaceWired}}, // a1 has the same local address
		{b2, a1, "10.8.0.11", network.Path{Tunnel: true, Own: InterfaceWireless, Peer: InterfaceWireless}},
	} {
		key := c.to.cluster.Key()
		s.wait(c.from.cfg.Name+" has the path to "+c.to.cfg.Name, func() bool {
			addrs := c.from.discovery.Resolve(key, pace.Bulk)
			return c.from.discovery.Paths.To(key) == c.path && len(addrs) > 0 && addrs[0] == c.first+":7947"
		})
	}
	s.wait("no connection within site b uses the tunnel", func() bool {
		return !slices.ContainsFunc(append(b1.rpc.Control.To(b2.cluster.Key()), b1.rpc.Control.From(b2.cluster.Key())...), siteTunnel.Contains)
	})

	world.tunnelDown.Store(true)
	split := func() bool { return op.seesOnly(a1) && a1.seesOnly(op) && b1.seesOnly(b2) && b2.seesOnly(b1) }
	s.wait("gossip continues within each site", split)
	b2.stop()
	<-b2.gone
	b2 = s.start(b2.cfg)
	s.wait("a restarted robot finds its site", split)
	require.True(t, inTunnel(), "an outage changes no address")

	world.tunnelDown.Store(false)
	s.wait("the sites merge", whole)
}

// A member stores the public address of another member, and needs it after a restart elsewhere.
func TestFurtherAddressWorksFromAnotherNetwork(t *testing.T) {
	t.Parallel()
	const public = "203.0.113.7"
	world := &sites{}
	office := world.add("office", "192.168.1.10", "", InterfaceWired)
	office.public = netip.MustParseAddr(public)
	s := newSiteSwarm(t, office, public)
	portable := world.add("office", "192.168.1.11", "", InterfaceWireless)
	n := s.joinAtSite("portable", portable)
	require.Equal(t, []string{"192.168.1.10:7947", public + ":7947"}, n.cfg.Invite.Addrs)
	op := s.op.cluster.Key()
	s.wait("the address is announced", func() bool { return slices.Equal(n.discovery.Paths.Further(op), []string{public}) })

	n.stop()
	<-n.gone
	world.change(func() { portable.site = "home" })
	n = s.start(n.cfg)
	s.wait("restarted", n.cluster.IsReady)
	require.Equal(t, []string{public}, n.discovery.Paths.Further(op))
	require.Equal(t, []string{"192.168.1.10:7948", public + ":7948"}, n.discovery.Resolve(op, pace.Control)[:2])
	s.wait("a request arrives", func() bool { return n.syncer.Pull(s.ctx, op, "") == nil })
}

// No member is configured with the address of the port forward.
func TestGivenAddressesAreKept(t *testing.T) {
	t.Parallel()
	world := &sites{}
	office := world.add("office", "192.168.1.10", "", InterfaceWired)
	office.public = netip.MustParseAddr("203.0.113.7")
	s := newSiteSwarm(t, office)
	cfg := siteConfig(s, "remote", world.add("home", "192.168.7.2", "", InterfaceWired))
	var err error
	cfg.Invite, err = s.op.Invite(s.ctx, InviteRequest{Addresses: []string{"203.0.113.7:7947"}})
	require.NoError(t, err)
	n, op := s.start(cfg), s.op.cluster.Key()
	restartsWith := func(addr string) {
		s.wait("the robot is relayed", func() bool { return n.cluster.IsReady() && len(n.relay.State().Relays) > 0 })
		n.stop()
		<-n.gone
		n = s.start(cfg)
		s.wait("restarted", n.cluster.IsReady)
		require.Contains(t, n.discovery.Resolve(op, pace.Control), addr)
		s.wait("the robot is relayed again", func() bool { return len(n.relay.State().Relays) > 0 })
	}
	s.wait("the invite's address is kept", func() bool {
		data, _ := os.ReadFile(filepath.Join(cfg.Dir, "addresses")) // it does not exist at first
		return bytes.Contains(data, []byte("203.0.113.7"))
	})
	restartsWith("203.0.113.7:7948")

	world.change(func() { office.public = netip.MustParseAddr("203.0.113.8") })
	_, err = n.Reach(s.ctx, "203.0.113.9")
	require.ErrorIs(t, err, ErrNobodyThere)
	s.wait("a relayed node reaches the new address", func() bool { _, err := n.Reach(s.ctx, "203.0.113.8"); return err == nil })
	restartsWith("203.0.113.8:7948")
}
