package discovery

import (
	"net/netip"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/model"
)

// A tunnelUse counts the members for and against advertising the address of a tunnel. Members count
// whether they are online or not, so an outage of the tunnel changes nothing. Members that have the
// tunnel but advertise another address count for neither side.
type tunnelUse struct {
	addr    netip.Addr // this machine's address in the tunnel
	inside  int        // members that advertise an address in the tunnel, or are connected through it
	outside int        // members that have no address in the tunnel
	pending int        // members whose description is expected soon
}

// prevails reports whether a node that advertises the address current should advertise the tunnel's.
// Leaving the tunnel takes a larger majority than entering it.
func (t tunnelUse) prevails(current netip.Addr) bool {
	if current == t.addr {
		return 2*t.inside > t.outside
	}
	return t.inside > t.outside+t.pending
}

// largeSwarmSample is how many members of a large swarm a node asks whether they have its tunnel.
// Asking all would take a number of handshakes that is quadratic in the swarm's size.
const largeSwarmSample = 8

// survey returns the use of the tunnel that has the most members, and starts the exchanges that
// this node's addresses require. connected counts the connected members by local address.
func (p *Paths) survey(connected map[netip.Addr]int) (best tunnelUse) {
	if !p.hasNews() {
		p.usesTunnel.Store(false)
		return best
	}
	m, members := p.machine.Load(), p.otherMembers()
	peers, routes := make([]peer, len(members)), make([]model.Interface, len(members))
	used := false
	for n, key := range members {
		peers[n] = p.peer(key)
		routes[n], _ = m.route(peers[n].gossip.Addr())
		used = used || isTunnel(routes[n])
	}
	used = used || slices.ContainsFunc(m.all, func(i model.Interface) bool { return isTunnel(i) && connected[i.Prefix.Addr()] > 0 })
	p.usesTunnel.Store(used)

	sample := len(members)
	if p.cfg.Cluster.IsLarge(p.cfg.Cluster.View()) {
		sample = largeSwarmSample
	}
	for n, key := range members {
		if !peers[n].online {
			continue
		}
		if p.bypassesShortcut(key) {
			p.checkShortcut(key)
		}
		informed := p.directory.lookup(key).offered != nil
		if sample--; len(p.cfg.Addresses) > 0 || used && (sample >= 0 || informed) {
			p.directory.want(key)
		}
	}
	for _, i := range m.all {
		if isTunnel(i) && used {
			t := p.count(m, i, members, peers, routes)
			if t.inside = max(t.inside, connected[t.addr]); t.inside > best.inside {
				best = t
			}
		}
	}
	return best
}

// count classifies the members for one tunnel. peers and routes have one entry per member.
func (p *Paths) count(m *machine, tunnel model.Interface, members []envelope.Key, peers []peer, routes []model.Interface) tunnelUse {
	t := tunnelUse{addr: tunnel.Prefix.Addr()}
	routedInside := func(a netip.Addr) bool {
		via, _ := m.route(a)
		return via == tunnel
	}
	starting := !p.cfg.Cluster.IsReady() || time.Since(p.cfg.Cluster.Started) < p.cfg.Cluster.Timing.Pull
	both, unasked := 0, 0
	for n, key := range members {
		e, host := p.directory.lookup(key), peers[n].gossip.Addr()
		theirs := e.description.addresses(true)
		switch {
		case !host.IsValid():
		case routes[n] == tunnel: // a default route through the tunnel also matches outdated addresses
			if tunnel.Prefix.Contains(host) || slices.Contains(theirs, host) {
				t.inside++
			}
		case peers[n].relayed: // it can reach this node through a relay
		case slices.ContainsFunc(theirs, routedInside):
			both++
		case e.description != nil || e.refused:
			t.outside++
		case e.failed:
		case peers[n].online && e.offered == nil:
			unasked++
		case peers[n].online || starting: // gossip has not found all members yet
			t.pending++
		}
	}
	if known := t.outside + both; known > 0 {
		t.outside += unasked * t.outside / known
	} else {
		t.pending += unasked
	}
	return t
}
