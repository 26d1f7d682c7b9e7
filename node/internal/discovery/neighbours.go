package discovery

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/network"
)

// nearEvery: every so many rounds of rejoining, a node that is not alone looks for those
// it misses near it, too: two halves of a swarm may have moved to another network.
const nearEvery = 8

// local is the network if others can be found on it; nil for one that is this machine
// alone, where a question would disturb everybody else.
func (ds *Service) local() network.LocalNetwork {
	l, ok := ds.Network.(network.LocalNetwork)
	if ip := net.ParseIP(ds.fixedHost()); !ok || (ip != nil && ip.IsLoopback()) {
		return nil
	}
	return l
}

// Neighbours are who near this machine shows itself as of the swarm.
func (ds *Service) Neighbours(ctx context.Context, swarm string) []network.Neighbour {
	l := ds.local()
	if l == nil {
		return nil
	}
	found, err := l.Find(ctx, swarm)
	if err != nil {
		ds.Log.Debug("nobody found near this machine", "err", err)
	}
	return someOf(found)
}

// maxNear is how many of those near this machine are asked at a time: where a thousand stand in a
// hall and each asked all others, nobody would get an answer.
const maxNear = 8

// someOf are the node that founded the swarm, which lets robots in, and others by chance.
func someOf(near []network.Neighbour) []network.Neighbour {
	near = slices.Clone(near)
	rand.Shuffle(len(near), func(i, j int) { near[i], near[j] = near[j], near[i] })
	if i := slices.IndexFunc(near, func(a network.Neighbour) bool { return a.Member == cluster.Founder }); i > 0 {
		near[0], near[i] = near[i], near[0]
	}
	return near[:min(len(near), maxNear)]
}

// AdvertiseNearby lets those near this machine find it.
func (ds *Service) AdvertiseNearby(ctx context.Context) error {
	if l := ds.local(); l != nil {
		v := ds.Cluster.View()
		self, _ := ds.Self(v)
		l.Show(ctx, string(v.ID)+"."+v.Swarm, network.Neighbour{Swarm: v.Swarm, Member: v.Self, Bulk: self.Bulk, Gossip: self.Gossip}, ds.Log)
	}
	return nil
}

// gossipSeeds are where members were last heard, where the invite says that the operator's node
// is, and, for who is alone or now and then, who is found nearby.
func (ds *Service) gossipSeeds(ctx context.Context) []string {
	var out []string
	v := ds.Cluster.View()
	operator := v.Member(ds.Cluster.Membership.Operator)
	for _, a := range ds.Book.All() {
		if m, ok := ds.Cluster.Gossip.Lookup(a.Member); !ok || m.Host != a.Host || m.Port != a.Gossip { // else gossip has it
			out = append(out, net.JoinHostPort(a.Host, strconv.Itoa(int(a.Gossip))))
		}
		if operator == nil || a.Member != operator.Index {
			continue
		}
		for _, addr := range ds.Cluster.Membership.Addrs {
			if host, _, err := net.SplitHostPort(addr); err == nil && host != a.Host {
				out = append(out, net.JoinHostPort(host, strconv.Itoa(int(a.Gossip))))
			}
		}
	}
	if ds.round++; ds.Cluster.MissesMembers(v, ds.round%nearEvery == 0) {
		for _, at := range ds.Neighbours(ctx, v.Swarm) {
			out = append(out, netip.AddrPortFrom(at.Host, at.Gossip).String())
		}
	}
	return out
}
