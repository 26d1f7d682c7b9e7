package node

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/join"
)

// An lteSwarm has a laptop, base stations that are reachable from outside, and robots behind carrier NAT.
type lteSwarm struct {
	*swarm
	world     *sites
	detectNAT bool // robots are not configured as outbound-only, which costs ten seconds
}

func newLTESwarm(t *testing.T, site, lan string) *lteSwarm {
	t.Parallel()
	world := &sites{}
	return &lteSwarm{swarm: newSiteSwarm(t, world.add(site, lan, "", InterfaceWireless)), world: world}
}

// newOffice returns a swarm whose laptop is in the office, next to a base station with forwarded ports.
func newOffice(t *testing.T) (s *lteSwarm, base *testNode) {
	s = newLTESwarm(t, "office", "192.168.1.10")
	return s, s.addBase(1)
}

func (s *lteSwarm) invite(q InviteRequest) *join.Invite {
	i, err := s.op.Invite(s.ctx, q)
	require.NoError(s.t, err)
	return i
}

// startBase starts baseN in the office. The router forwards two ports of 203.0.113.N to it.
func (s *lteSwarm) startBase(n int) *testNode {
	m, public := s.world.add("office", fmt.Sprint("192.168.1.", 20+n), "", InterfaceWired), fmt.Sprint("203.0.113.", n)
	s.world.change(func() { m.public, m.twoPorts = netip.MustParseAddr(public), true })
	cfg := siteConfig(s.swarm, fmt.Sprint("base", n), m)
	cfg.Invite, cfg.Addresses = s.invite(InviteRequest{Role: "base"}), []string{public}
	return s.start(cfg)
}

func (s *lteSwarm) addBase(n int) *testNode {
	base := s.startBase(n)
	s.wait("the base is reachable, and has announced its address", func() bool {
		return base.relay.State().Reachability == network.Reachable && len(s.op.discovery.Paths.Further(base.cluster.Key())) > 0
	})
	return base
}

func (s *lteSwarm) makeVoter(base *testNode) {
	_, err := s.op.SetVoters(s.ctx, VotersRequest{Names: []member.ID{base.cluster.ID()}})
	require.NoError(s.t, err)
	s.wait("the base leads", func() bool { return base.Status().Self.Leader && s.op.Status().Quorum.OK })
}

func (s *lteSwarm) startRobot(i *join.Invite) *testNode {
	cfg := siteConfig(s.swarm, "lte", s.world.add("carrier", "100.64.0.2", "", InterfaceWireless))
	cfg.Invite, cfg.OutboundOnly = i, !s.detectNAT
	return s.start(cfg)
}

// awaitRobot waits until the robot is relayed, and responds to the laptop.
func (s *lteSwarm) awaitRobot(robot *testNode) {
	s.wait("the robot joins", robot.cluster.IsReady)
	s.wait("the laptop reaches the robot", func() bool {
		_, err := s.op.Own(s.ctx, "lte")
		return err == nil && len(s.op.cluster.Gossip.Relays(robot.cluster.View().Self)) > 0
	})
}

func (s *lteSwarm) switchOff(n *testNode) {
	n.stop()
	<-n.gone
	s.world.change(func() { clear(n.cfg.Network.(*siteMachine).sockets) })
}

func (s *lteSwarm) restart(n *testNode) *testNode {
	s.switchOff(n)
	n = s.start(n.cfg)
	s.wait("restarted", n.cluster.IsReady)
	return n
}

func (s *lteSwarm) moveLaptopHome() {
	s.switchOff(s.op)
	s.op.cfg.Network = s.world.add("home", "192.168.7.2", "", InterfaceWireless)
	s.op = s.start(s.op.cfg)
	s.wait("the laptop is relayed", func() bool { return len(s.op.relay.State().Relays) > 0 })
}

func warningOf(n *testNode, code string) *Warning {
	all := n.Status().Warnings
	if i := slices.IndexFunc(all, func(w Warning) bool { return w.Code == code }); i >= 0 {
		return &all[i]
	}
	return nil
}

func TestLTERobotJoinsALaptopInTheOffice(t *testing.T) {
	s, _ := newOffice(t)
	i := s.invite(InviteRequest{})
	s.awaitRobot(s.startRobot(i))
	require.Equal(t, []string{"192.168.1.10:7947", "203.0.113.1:7947"}, i.Addrs)
}

func TestLTERobotJoinsALaptopAtHome(t *testing.T) {
	for name, before := range map[string]bool{"invite from home": false, "invite from the office": true} {
		t.Run(name, func(t *testing.T) {
			s, base := newOffice(t)
			s.makeVoter(base)
			i := s.invite(InviteRequest{})
			if s.moveLaptopHome(); !before {
				i = s.invite(InviteRequest{})
			}
			s.awaitRobot(s.startRobot(i))
		})
	}
}

// The laptop has never been on the base station's network, and the swarm has no voters yet.
func TestLTERobotJoinsASwarmCreatedAtHome(t *testing.T) {
	s := newLTESwarm(t, "home", "192.168.7.2")
	s.startBase(1)
	s.wait("the base joins", func() bool { _, err := s.op.Reach(s.ctx, "203.0.113.1"); return err == nil })
	s.wait("the laptop is relayed", func() bool { return len(s.op.relay.State().Relays) > 0 })
	s.awaitRobot(s.startRobot(s.invite(InviteRequest{})))
}

func TestLTERobotJoinsWhileOneBaseIsOff(t *testing.T) {
	s, first := newOffice(t)
	second := s.addBase(2)
	s.switchOff(second)
	i := s.invite(InviteRequest{})
	second = s.start(second.cfg)
	s.switchOff(first)
	robot := s.startRobot(i)
	s.awaitRobot(robot)

	s.switchOff(second)
	s.start(first.cfg)
	s.wait("the robot changes to the base that it has never met", func() bool { return slices.Equal(robot.Status().Self.Relays, []member.ID{"base1"}) })
}

func TestLTERobotWaitsForTheLaptop(t *testing.T) {
	s, _ := newOffice(t)
	i := s.invite(InviteRequest{})
	s.switchOff(s.op)
	robot := s.startRobot(i)
	s.wait("the robot knows why it waits", func() bool { return robot.Status().NotJoined.Code == cause.JoinAwaitsOperator })
	w := warningOf(robot, "not_joined")
	require.Contains(t, w.Text, "the operator's laptop is offline: the swarm responds at 203.0.113.1:7947")
	require.Contains(t, w.Next, "switch on the operator's laptop")

	s.op = s.start(s.op.cfg)
	s.awaitRobot(robot)
}

func TestABaseRelaysOnlyJoinRequests(t *testing.T) {
	s, base := newOffice(t)
	other := s.joinAtSite("other", s.world.add("office", "192.168.1.30", "", InterfaceWired))
	s.wait("the base knows the other member", func() bool { return base.cluster.IsMember(other.cluster.Key()) })
	outside := s.world.add("carrier", "100.64.0.9", "", InterfaceWireless)
	call := func(key ed25519.PrivateKey, addr string, to *testNode, protocol string, request []byte) ([]byte, error) {
		h, err := p2p.New(p2p.Config{Key: key, Dial: network.Dialer(outside, pace.Bulk), Relay: &p2p.RelayConfig{
			Relays: func(envelope.Key) []envelope.Key { return nil }, TryStrangerAt: true,
		}})
		require.NoError(t, err)
		ran := make(chan error, 1)
		go func() { ran <- h.Run(s.ctx) }()
		defer func() { require.NoError(t, h.Close()); <-ran }()
		return h.CallAt(s.ctx, addr, to.cluster.Key(), protocol, request, join.MaxMetaReplyBytes)
	}
	key, forged := newKey(t), s.invite(InviteRequest{})
	forged.Token = make([]byte, join.TokenBytes)
	q, err := forged.Request(envelope.KeyOf(key), "guest", "linux/arm64", 1)
	require.NoError(t, err)
	data, err := call(key, "203.0.113.1:7947", s.op, join.Protocol, q.Encode())
	require.NoError(t, err)
	r, err := join.DecodeReply(data)
	require.NoError(t, err)
	require.Equal(t, join.Unknown, r.Refusal)
	require.Len(t, s.op.Nodes().Nodes, 3)

	for _, to := range []*testNode{s.op, base} {
		_, err = call(newKey(t), "203.0.113.1:7947", to, join.MetaProtocol, nil)
		require.ErrorIs(t, err, p2p.ErrRefused)
	}
	for addr, to := range map[string]*testNode{"203.0.113.1:7947": other, "203.0.113.1:7948": s.op} {
		_, err = call(newKey(t), addr, to, join.Protocol, q.Encode())
		require.ErrorIs(t, err, p2p.ErrWrongKey, "no circuit to %s at %s", to.cfg.Name, addr)
		require.NotErrorIs(t, err, p2p.ErrNoCircuit, "a refusal is no outage")
	}
}

func TestABusyStrangerAtAnInvitesAddressDoesNotDelayTheJoin(t *testing.T) {
	const busyAddr, protocol = "192.168.1.40:7947", "/test/hold/1"
	s := newLTESwarm(t, "office", "192.168.1.10")
	m := s.world.add("office", "192.168.1.40", "", InterfaceWired)
	l, err := m.Listen(s.ctx, ":7947", pace.Bulk)
	require.NoError(t, err)
	run := func(cfg p2p.Config) *p2p.Host {
		cfg.Key, cfg.Dial = newKey(t), network.Dialer(m, pace.Bulk)
		h, err := p2p.New(cfg)
		require.NoError(t, err)
		h.Handle(protocol, func(ctx context.Context, _ *p2p.Stream) { <-ctx.Done() })
		ran := make(chan error, 1)
		go func() { ran <- h.Run(s.ctx) }()
		t.Cleanup(func() { require.NoError(t, h.Close()); <-ran })
		return h
	}
	busy := run(p2p.Config{Listener: l, MaxPeers: 1, Known: func(envelope.Key) bool { return true }})
	_, err = run(p2p.Config{}).OpenAt(s.ctx, busyAddr, busy.Key(), protocol)
	require.NoError(t, err)

	cfg := siteConfig(s.swarm, "r1", s.world.add("office", "192.168.1.30", "", InterfaceWired))
	cfg.Invite = s.invite(InviteRequest{})
	cfg.Invite.Addrs = append([]string{busyAddr}, cfg.Invite.Addrs...)
	s.wait("the robot joins", s.start(cfg).cluster.IsReady)
}

func TestMessagesNameTheLostRelay(t *testing.T) {
	const lost = "relay base1 is offline"
	s, base := newOffice(t)
	s.detectNAT = true
	robot := s.startRobot(s.invite(InviteRequest{}))
	s.awaitRobot(robot)
	check := func() {
		s.wait("both ends warn", func() bool { return warningOf(s.op, "relay_offline") != nil && warningOf(robot, "no_relay") != nil })
		require.Equal(t, lost+", so lte cannot be reached, but may still be running", warningOf(s.op, "relay_offline").Text)
		require.Contains(t, warningOf(robot, "no_relay").Text, lost)
		for _, p := range Assess(s.op.Status(), s.op.Nodes().Nodes).Problems {
			require.NotRegexp(t, `lte.* offline$`, p.Text)
		}
		x, err := s.op.Explain("lte")
		require.NoError(t, err)
		require.Contains(t, x.Text, lost)
		require.Contains(t, x.Next, "base1")
		_, err = s.op.Own(s.ctx, "lte")
		require.ErrorIs(t, err, ErrNoAnswer)
		require.ErrorContains(t, err, lost)
		_, err = s.op.Metrics(s.ctx, "lte", false)
		require.ErrorContains(t, err, lost)
		_, err = robot.Own(s.ctx, "op")
		require.ErrorContains(t, err, lost)
	}
	s.switchOff(base)
	s.wait("the robot has noticed", func() bool { return robot.Status().Members.Alive == 1 })
	check()

	s.op, robot = s.restart(s.op), s.restart(robot)
	check()

	s.start(base.cfg)
	s.awaitRobot(robot)
	require.Nil(t, warningOf(s.op, "relay_offline"))
	s.switchOff(robot)
	s.wait("the robot is offline", func() bool { return !s.op.Nodes().Nodes[2].Online() })
	require.Empty(t, s.op.Nodes().Nodes[2].LostRelays, "its relay is online")
}
