package node

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// nearEvery: every so many rounds of rejoining, a node that is not alone looks for those
// it misses near it, too: two halves of a swarm may have moved to another network.
const nearEvery = 8

func (n Neighbour) bulk() string { return netip.AddrPortFrom(n.Host, n.Bulk).String() }

// local is the network if others can be found on it; nil for one that is this machine
// alone, where a question would disturb everybody else.
func (n *Node) local() LocalNetwork {
	l, ok := n.cfg.Network.(LocalNetwork)
	if ip := net.ParseIP(n.fixedHost()); !ok || (ip != nil && ip.IsLoopback()) {
		return nil
	}
	return l
}

// neighbours are who near this machine shows itself as of the swarm.
func (n *Node) neighbours(ctx context.Context, swarm string) []Neighbour {
	l := n.local()
	if l == nil {
		return nil
	}
	found, err := l.Find(ctx, swarm)
	if err != nil {
		n.log.Debug("nobody found near this machine", "err", err)
	}
	return someOf(found)
}

// maxNear is how many of those near this machine are asked at a time: where a thousand stand in a
// hall and each asked all others, nobody would get an answer.
const maxNear = 8

// someOf are the node that founded the swarm, which lets robots in, and others by chance.
func someOf(near []Neighbour) []Neighbour {
	near = slices.Clone(near)
	rand.Shuffle(len(near), func(i, j int) { near[i], near[j] = near[j], near[i] })
	if i := slices.IndexFunc(near, func(a Neighbour) bool { return a.Member == founder }); i > 0 {
		near[0], near[i] = near[i], near[0]
	}
	return near[:min(len(near), maxNear)]
}

// show lets those near this machine find it.
func (n *Node) show(ctx context.Context) error {
	if l := n.local(); l != nil {
		v := n.keeper.View()
		self, _ := n.self(v)
		l.Show(ctx, string(v.ID)+"."+v.Swarm, Neighbour{Swarm: v.Swarm, Member: v.Self, Bulk: self.Bulk, Gossip: self.Gossip}, n.log)
	}
	return nil
}

// seeds gives the gossip addresses to find the swarm again. One goroutine calls it.
type seeds struct {
	n     *Node
	ctx   context.Context // of the node's Run: gossip gives none
	round int
}

// next are where members were last heard, where the invite says that the operator's node
// is, and, for who is alone or now and then, who is found nearby.
func (s *seeds) next() []string {
	n := s.n
	var out []string
	v := n.keeper.View()
	operator := v.Member(n.member.Operator)
	for _, a := range n.addressBook.all() {
		if m, ok := n.gossip.Lookup(a.Member); !ok || m.Host != a.Host || m.Port != a.Gossip { // else gossip has it
			out = append(out, net.JoinHostPort(a.Host, itoa(int(a.Gossip))))
		}
		if operator == nil || a.Member != operator.Index {
			continue
		}
		for _, addr := range n.member.Addrs {
			if host, _, err := net.SplitHostPort(addr); err == nil && host != a.Host {
				out = append(out, net.JoinHostPort(host, itoa(int(a.Gossip))))
			}
		}
	}
	if s.round++; n.misses(v, s.round%nearEvery == 0) {
		for _, at := range n.neighbours(s.ctx, v.Swarm) {
			out = append(out, netip.AddrPortFrom(at.Host, at.Gossip).String())
		}
	}
	return out
}

// misses reports whether this node hears nobody, or, if any will do, whether it does not
// hear somebody of the roster.
func (n *Node) misses(v *verified.View, any bool) bool {
	alive := 0
	for _, m := range n.gossip.Members() {
		if m.State <= gossip.Suspect && m.Index != v.Self {
			alive++
		}
	}
	members := 0
	if v.Roster != nil {
		for _, m := range v.Roster.Members {
			if !m.Revoked && m.Index != v.Self {
				members++
			}
		}
	}
	return members > 0 && (alive == 0 || (any && alive < members))
}
