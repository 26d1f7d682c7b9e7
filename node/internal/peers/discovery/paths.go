package discovery

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/model"
)

// Paths knows the addresses that members have besides the advertised address, and which of them
// are on this machine's local networks. In a swarm without tunnels and further addresses, it sends
// nothing unless To or Learn is called. It is safe for concurrent use.
type Paths struct {
	cfg  *Config
	book *AddressBook // set by Service.Open

	machine    atomic.Pointer[machine]
	usesTunnel atomic.Bool // the route to some member leads through a tunnel on this machine
	directory  directory
	shortcuts  shortcuts
	probes     *taskQueue // runs findShortcut
	reroutes   *taskQueue // runs reroute
}

// newPaths returns Paths that call recheck when the advertised address may have to change.
func newPaths(cfg *Config, recheck func()) *Paths {
	p := &Paths{cfg: cfg, probes: newTaskQueue(), reroutes: newTaskQueue()}
	p.machine.Store(&machine{description: describe(nil, cfg.Addresses)})
	p.directory = directory{
		call: cfg.RPC.Call, queue: newTaskQueue(), entries: map[envelope.Key]directoryEntry{},
		own: func() *description { return p.machine.Load().description },
		changed: func(key envelope.Key) {
			p.checkShortcut(key)
			if p.hasNews() {
				recheck()
			}
		},
	}
	return p
}

// Protocols lists the protocol by which members exchange their addresses.
func (p *Paths) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: addressesProtocol, Handler: p.directory.handle, MaxRequest: maxDescriptionBytes, Idempotent: true}}
}

// Run exchanges addresses and checks shortcuts until ctx ends.
func (p *Paths) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	backoff := p.cfg.Cluster.Timing.Retry
	loops.Go(func() { p.directory.queue.run(ctx, backoff, p.exchange) })
	loops.Go(func() { p.probes.run(ctx, backoff, p.findShortcut) })
	loops.Go(func() { p.reroutes.run(ctx, backoff, p.reroute) })
	loops.Go(func() { p.keepInviteAddresses(ctx) })
	loops.Wait()
	return nil
}

// Outside returns the hosts at which a member may be reachable from outside its site: its further
// addresses, and the host from the invite or from the user.
func (p *Paths) Outside(key envelope.Key) []string {
	e := p.directory.lookup(key)
	hosts := slices.Clone(e.description.further())
	if e.given != "" && !slices.Contains(hosts, e.given) {
		hosts = append(hosts, e.given)
	}
	return hosts
}

// Further returns the DNS names and IP addresses that a member has in addition to the addresses of
// its interfaces. The caller must not modify the list.
func (p *Paths) Further(key envelope.Key) []string {
	return p.directory.lookup(key).description.further()
}

// To describes the path to a member, and does not block. If the link of a base station or an
// operator's node on the local network is unknown, To requests it in the background.
func (p *Paths) To(key envelope.Key) network.Path {
	m, peer := p.machine.Load(), p.peer(key)
	host := peer.gossip.Addr()
	// The private address of a member behind NAT may be in a subnet of this machine by chance.
	path := network.Path{Local: m.isLocal(host) && !peer.relayed}
	if c, ok := p.shortcuts.of(key); ok {
		host, path.Local = c.local, true
	}
	if via, ok := m.route(host); ok {
		path.Tunnel, path.Own = isTunnel(via), m.physicalKind(via)
	}
	path.Peer = p.directory.lookup(key).description.physicalKind(host)
	if path.Peer == "" && path.Own != "" && m.isLocal(host) && peer.online && peer.role != member.Robot {
		p.directory.want(key)
	}
	return path
}

// BypassesTunnel reports whether addr is in a tunnel, while the member is connected through a local
// network. A failure at addr may then be an outage of the tunnel, which says nothing about the member.
func (p *Paths) BypassesTunnel(key envelope.Key, addr netip.Addr) bool {
	m := p.machine.Load()
	via, _ := m.route(addr)
	return isTunnel(via) && slices.ContainsFunc(append(p.cfg.RPC.Control.From(key), p.cfg.RPC.Control.To(key)...), m.isLocal)
}

// Learn requests a member's addresses and the kinds of its interfaces, unless they are known or the
// member is an older build.
func (p *Paths) Learn(ctx context.Context, key envelope.Key) error {
	e, host := p.directory.lookup(key), p.peer(key).gossip.Addr()
	exchanged := e.description != nil && e.offered != nil && !e.failed
	if exchanged || e.refused || e.description.physicalKind(host) != "" {
		return nil
	}
	if err := p.directory.exchange(ctx, key); !errors.Is(err, p2p.ErrRefused) {
		return err
	}
	return nil
}

// A peer is what the roster, the address book and gossip say about another member.
type peer struct {
	role            member.Role
	gossip          netip.AddrPort // zero if the address is unknown
	bulk, control   uint16
	online, relayed bool
}

func (p *Paths) peer(key envelope.Key) (out peer) {
	v := p.cfg.Cluster.LoadedView()
	if v == nil {
		return out
	}
	m := v.Member(key)
	if m == nil || m.Index == v.Self {
		return out
	}
	out.role = m.Role
	if a, ok := p.book.Lookup(m.Index); ok {
		host, _ := netip.ParseAddr(a.Host) // the book holds only IP addresses
		out.gossip, out.bulk, out.control = netip.AddrPortFrom(host, a.Gossip), a.Bulk, a.Control
	}
	if p.cfg.Cluster.IsReady() {
		g, known := p.cfg.Cluster.Gossip.Lookup(m.Index)
		out.online, out.relayed = known && g.State <= gossip.Suspect, g.Relayed
	}
	return out
}

// refresh reads the machine's interfaces. After a change it checks all shortcuts again, because the
// machine may be at another site.
func (p *Paths) refresh(bound netip.Addr) {
	m, err := readMachine(p.cfg, bound)
	if err != nil {
		p.cfg.Log.Warn("cannot list the network interfaces", "err", err)
		return
	}
	if old := p.machine.Swap(m); !slices.Equal(old.offered, m.offered) {
		for _, key := range p.otherMembers() {
			p.checkShortcut(key)
		}
	}
}

// otherMembers lists the other members, beginning with the one that follows this node in the roster.
func (p *Paths) otherMembers() []envelope.Key {
	v := p.cfg.Cluster.View()
	if v.Roster == nil {
		return nil
	}
	var before, after []envelope.Key
	for i := range v.Roster.Members {
		switch m := &v.Roster.Members[i]; {
		case m.Revoked:
		case m.Index < v.Self:
			before = append(before, m.Key)
		case m.Index > v.Self:
			after = append(after, m.Key)
		}
	}
	return append(after, before...)
}

// hasNews reports whether this node has addresses that members may need to learn.
func (p *Paths) hasNews() bool {
	return len(p.cfg.Addresses) > 0 || slices.ContainsFunc(p.machine.Load().all, isTunnel)
}

// memberChanged handles a member's new address or gossip state. was is zero for a new member.
func (p *Paths) memberChanged(key envelope.Key, was, is gossip.Member) {
	e := p.directory.lookup(key)
	returned := is.State == gossip.Alive && (was.Host == "" || was.State > gossip.Suspect)
	moved := was.Host != "" && was.Host != is.Host
	// A member does not announce that its last further address was removed.
	hasFurther := len(e.description.further()) > 0
	if moved || returned && (e.failed || e.refused || hasFurther && was.Host != "") {
		p.directory.expire(key)
	}
	if returned && (hasFurther || len(p.cfg.Addresses) > 0) {
		p.directory.want(key)
	}
	p.checkShortcut(key)
}

// foundNearby handles the results of a search of the local network. They lead to the members of this
// site even if the tunnel has been down since this node joined.
func (p *Paths) foundNearby(near []model.Neighbour) {
	for _, n := range near {
		key := p.cfg.Cluster.View().KeyOf(n.Member)
		_, known := p.shortcuts.of(key)
		switch e := p.directory.lookup(key); {
		case known || key.IsZero() || e.refused || !p.usesTunnel.Load() || p.machine.Load().isLocal(p.peer(key).gossip.Addr()):
		case slices.Contains(e.description.addresses(false), n.Host):
			p.checkShortcut(key)
		default:
			p.directory.update(key, func(e *directoryEntry) { e.nearby, e.offered = n.Host, nil })
			p.directory.want(key)
		}
	}
}

// exchange is one attempt to exchange descriptions. A refusal is retried too, because a member also
// refuses while it starts, and while its roster lacks this node.
func (p *Paths) exchange(ctx context.Context, key envelope.Key, _ int) (complete bool) {
	err := p.directory.exchange(ctx, key)
	if err != nil {
		p.cfg.Log.Debug("cannot exchange addresses", "peer", key.Short(), "err", err)
	}
	return err == nil || !p.peer(key).online
}

// localCandidates returns the addresses of a member that may be on a local network of this machine.
func (p *Paths) localCandidates(key envelope.Key, peer peer) []netip.Addr {
	m := p.machine.Load()
	if !peer.gossip.IsValid() || m.isLocal(peer.gossip.Addr()) && !peer.relayed {
		return nil
	}
	return slices.DeleteFunc(p.directory.lookup(key).description.addresses(false), func(a netip.Addr) bool {
		_, local := localInterface(m.offered, a)
		return !local || m.has(a)
	})
}

// checkShortcut schedules findShortcut if the member has or may have a shortcut.
func (p *Paths) checkShortcut(key envelope.Key) {
	if p.directory.lookup(key).description == nil {
		return
	}
	if _, has := p.shortcuts.of(key); has || len(p.localCandidates(key, p.peer(key))) > 0 {
		p.probes.start(key)
	}
}

// findShortcut probes a member's local addresses. Only an address that has passed is ever dialed, so
// a wrong guess does not delay connections.
func (p *Paths) findShortcut(ctx context.Context, key envelope.Key, _ int) (complete bool) {
	peer, complete := p.peer(key), true
	for _, local := range p.localCandidates(key, peer) {
		err := p.cfg.RPC.Bulk.Probe(ctx, netip.AddrPortFrom(local, peer.bulk).String(), key)
		if err == nil {
			err = p.cfg.RPC.Control.Probe(ctx, netip.AddrPortFrom(local, peer.control).String(), key)
		}
		if err == nil {
			found := p.shortcuts.set(key, shortcut{peer.gossip, local})
			if found {
				p.cfg.Log.Info("member is on the local network", "member", p.cfg.Cluster.PeerName(key), "addr", local)
			}
			if found || p.bypassesShortcut(key) {
				p.reroutes.start(key)
			}
			return true
		}
		p.cfg.Log.Debug("member is not at its local address", "peer", key.Short(), "addr", local, "err", err)
		complete = complete && errors.Is(err, p2p.ErrWrongKey) // another site has the same subnet
	}
	if ctx.Err() == nil && p.shortcuts.set(key, shortcut{}) {
		p.cfg.Log.Info("member is no longer on the local network", "member", p.cfg.Cluster.PeerName(key))
	}
	return complete
}

// bypassesShortcut reports whether this node has dialed a member at another address than its
// shortcut, which happens after a brief outage of the local network.
func (p *Paths) bypassesShortcut(key envelope.Key) bool {
	c, ok := p.shortcuts.of(key)
	return ok && slices.ContainsFunc(append(p.cfg.RPC.Bulk.To(key), p.cfg.RPC.Control.To(key)...), func(a netip.Addr) bool { return a != c.local })
}

// forcedRerouteAttempt is the attempt at which reroute also closes connections that are in use.
// Short requests have ended by then. Raft and image transfers would keep a connection for long, and
// both reconnect by themselves.
const forcedRerouteAttempt = 3

// reroute moves the connections to a member to its shortcut.
func (p *Paths) reroute(_ context.Context, key envelope.Key, attempt int) (complete bool) {
	c, ok := p.shortcuts.of(key)
	if !ok {
		return true
	}
	peer, force := p.peer(key), attempt >= forcedRerouteAttempt
	bulk := p.cfg.RPC.Bulk.Reroute(key, netip.AddrPortFrom(c.local, peer.bulk), force)
	control := p.cfg.RPC.Control.Reroute(key, netip.AddrPortFrom(c.local, peer.control), force)
	return bulk && control
}

// hosts returns the hosts at which to dial a member that advertises the given host, best first.
func (p *Paths) hosts(key envelope.Key, advertised string) []string {
	if p.usesTunnel.Load() && p.peer(key).online {
		p.directory.want(key)
	}
	var out []string
	if c, ok := p.shortcuts.of(key); ok {
		out = append(out, c.local.String())
	}
	e := p.directory.lookup(key)
	out = append(append(out, advertised), p.Outside(key)...)
	if e.nearby.IsValid() {
		out = append(out, e.nearby.String())
	}
	return out
}
