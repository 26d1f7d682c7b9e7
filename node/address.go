package node

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// aloneHost is where a machine without a network reaches itself: what is installed runs,
// and people on it are answered.
const aloneHost = "127.0.0.1"

// addressSettles is how long a change of addresses may take: a renewed lease takes the
// old address away before the same one comes back.
const addressSettles = time.Second

// self is this node's own address; ok is false while the machine has none that others
// could reach.
func (n *Node) self(v *verified.View) (a join.Address, ok bool) {
	a = join.Address{
		Member: v.Self, Host: aloneHost, Gossip: uint16(portOf(n.streams.Addr())),
		Bulk: uint16(portOf(n.bulk.Addr())), Control: uint16(portOf(n.control.Addr())),
	}
	if host := n.host.Load(); host != nil {
		a.Host = *host
		return a, true
	}
	return a, false
}

// fixedHost is the address that the configuration names, or empty.
func (n *Node) fixedHost() string {
	if n.cfg.Advertise != "" {
		return n.cfg.Advertise
	}
	if host, _, err := net.SplitHostPort(n.streams.Addr().String()); err == nil {
		if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
			return host
		}
	}
	return ""
}

// locate finds the address that others reach this node at, and reports whether it is
// another one than before.
func (n *Node) locate() bool {
	host := n.fixedHost()
	if host == "" {
		old, _ := netip.ParseAddr(n.lastHost())
		own, seen := n.ownAddresses(), n.seenAt()
		if seen[old] > 0 && slices.Contains(own, old) { // routes need not be asked, a socket for each
			return false
		}
		if at := chooseAddress(old, own, seen, n.routedBy()); at.IsValid() {
			host = at.String()
		}
	}
	if host == "" || host == n.lastHost() {
		return false // without any the last one stays: it may come back
	}
	n.host.Store(&host)
	return true
}

func (n *Node) lastHost() string {
	if host := n.host.Load(); host != nil {
		return *host
	}
	return ""
}

// chooseAddress picks one of this machine's own addresses, which come likeliest first.
// That counts at which members are connected (seen), and else that by which the way
// leads to those whose address is known (routed); the old one stays where others are not
// better. It returns the zero Addr if there is none.
func chooseAddress(old netip.Addr, own []netip.Addr, seen, routed map[netip.Addr]int) netip.Addr {
	candidates := slices.Clone(own)
	if lo := netip.MustParseAddr(aloneHost); seen[lo]+routed[lo] > 0 { // members on this very machine
		candidates = append(candidates, lo)
	}
	if i := slices.Index(candidates, old); i > 0 {
		candidates = slices.Insert(slices.Delete(candidates, i, i+1), 0, old)
	}
	for _, known := range []map[netip.Addr]int{seen, routed} {
		best := netip.Addr{}
		for _, a := range candidates {
			if a == old && known[a] > 0 {
				return a
			}
			if known[a] > known[best] {
				best = a
			}
		}
		if best.IsValid() {
			return best
		}
	}
	if len(candidates) == 0 {
		return netip.Addr{}
	}
	return candidates[0]
}

// ownAddresses are this machine's, if the network tells.
func (n *Node) ownAddresses() []netip.Addr {
	m, ok := n.cfg.Network.(MobileNetwork)
	if !ok {
		return nil
	}
	own, err := m.Addresses()
	if err != nil {
		n.log.Warn("this machine's addresses are not known", "err", err)
	}
	return own
}

// seenAt counts members by the address of this machine that they are connected to.
func (n *Node) seenAt() map[netip.Addr]int {
	out := n.bulk.Ends()
	for a, count := range n.control.Ends() {
		out[a] += count
	}
	return out
}

// maxRoutes bounds for how many members the way is asked for.
const maxRoutes = 32

// routedBy counts known members, and the places where the operator's node was, by the
// address of this machine from which the way leads there.
func (n *Node) routedBy() map[netip.Addr]int {
	to := slices.Clone(n.member.Addrs)
	for _, a := range n.addressBook.upTo(maxRoutes) {
		to = append(to, net.JoinHostPort(a.Host, itoa(int(a.Bulk))))
	}
	out := map[netip.Addr]int{}
	for _, addr := range to[:min(len(to), maxRoutes)] {
		if _, err := netip.ParseAddrPort(addr); err != nil {
			continue // a name: to look it up may take long
		}
		if host, err := n.cfg.Network.Host(addr); err == nil {
			if at, err := netip.ParseAddr(host); err == nil {
				out[at.Unmap()]++
			}
		}
	}
	return out
}

// maxInviteAddresses bounds the addresses of an invite: each that nobody answers at
// costs a robot that joins some seconds.
const maxInviteAddresses = 6

// inviteAddresses are where robots may reach this node to join: first where others do,
// then by its other cards.
func (n *Node) inviteAddresses(v *verified.View) []string {
	self, ok := n.self(v)
	if !ok {
		return nil
	}
	hosts := []string{self.Host}
	if n.fixedHost() == "" {
		for _, a := range n.ownAddresses() {
			if !slices.Contains(hosts, a.String()) {
				hosts = append(hosts, a.String())
			}
		}
	}
	var out []string
	for _, h := range hosts[:min(len(hosts), maxInviteAddresses)] {
		out = append(out, net.JoinHostPort(h, itoa(int(self.Bulk))))
	}
	return out
}

// watchAddresses wakes keepAddress when the machine's addresses change.
func (n *Node) watchAddresses(ctx context.Context) error {
	if m, ok := n.cfg.Network.(MobileNetwork); ok && n.fixedHost() == "" {
		m.WatchAddresses(ctx, n.lookAround)
	}
	return nil
}

// lookAround has keepAddress look whether others reach this node elsewhere.
func (n *Node) lookAround() { nudge(n.nearer) }

// keepAddress tells the others when they reach this node at another address, and closes
// connections that ended at one which has gone.
func (n *Node) keepAddress(ctx context.Context) error {
	tick := time.NewTicker(n.time.meta) // who comes by another way than was thought shows it
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-n.nearer:
			select {
			case <-time.After(addressSettles):
			case <-ctx.Done():
				return nil
			}
		}
		n.severGone()
		if !n.locate() {
			continue
		}
		self, _ := n.self(n.keeper.View())
		n.log.Info("others reach this node at another address now", "addr", self.Host)
		n.note(Event{Kind: "address", Text: "others reach this machine at " + self.Host + " now"})
		if err := n.gossip.Move(net.JoinHostPort(self.Host, itoa(int(self.Gossip)))); err != nil {
			n.log.Warn("the others are not told of the new address", "err", err)
		}
		n.changed()
	}
}

// severGone closes connections that end at an address which this machine no longer has.
// Without any address they are left alone: the link may come back with the same one.
func (n *Node) severGone() {
	own := n.ownAddresses()
	if len(own) == 0 {
		return
	}
	gone := func(a netip.Addr) bool { return !a.IsLoopback() && !slices.Contains(own, a) }
	n.bulk.Sever(gone)
	n.control.Sever(gone)
}
