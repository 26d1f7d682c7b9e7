package discovery

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/model"
)

// neighbourSearchInterval is the number of rejoin rounds between searches of the local network for
// offline members. A node searches at this interval even if it has peers, because the swarm may
// have split into two halves that have both moved to another network.
const neighbourSearchInterval = 8

// localNetwork returns the network if it supports local discovery, or nil. It also returns nil for
// a node that is bound to loopback, whose queries would only disturb other machines.
func (ds *Service) localNetwork() model.LocalNetwork {
	l, ok := ds.Network.(model.LocalNetwork)
	if ip := net.ParseIP(ds.fixedHost()); !ok || (ip != nil && ip.IsLoopback()) {
		return nil
	}
	return l
}

// Neighbours returns a sample of the machines on the local network that advertise themselves as
// members of swarm.
func (ds *Service) Neighbours(ctx context.Context, swarm string) []model.Neighbour {
	l := ds.localNetwork()
	if l == nil {
		return nil
	}
	found, err := l.Find(ctx, swarm)
	if err != nil {
		ds.Log.Debug("no members found on the local network", "err", err)
	}
	ds.ownAddresses() // nothing else updates them before the node has joined
	// This node responds to its own query on each of its interfaces.
	return sampleNeighbours(slices.DeleteFunc(found, func(n model.Neighbour) bool { return ds.IsOwnAddress(network.BulkAddr(n)) }))
}

// maxNeighbours limits how many neighbours are contacted at a time. If a thousand robots in a hall
// each contacted all the others, none would get a response.
const maxNeighbours = 8

// sampleNeighbours returns at most maxNeighbours neighbours: the founder first, because it admits
// robots, and then random others.
func sampleNeighbours(near []model.Neighbour) []model.Neighbour {
	near = slices.Clone(near)
	rand.Shuffle(len(near), func(i, j int) { near[i], near[j] = near[j], near[i] })
	if i := slices.IndexFunc(near, func(a model.Neighbour) bool { return a.Member == cluster.Founder }); i > 0 {
		near[0], near[i] = near[i], near[0]
	}
	return near[:min(len(near), maxNeighbours)]
}

// AdvertiseNearby advertises this node on the local network.
func (ds *Service) AdvertiseNearby(ctx context.Context) error {
	for l := ds.localNetwork(); l != nil && ctx.Err() == nil; {
		v := ds.Cluster.View()
		self, _ := ds.Self(v)
		showing, stop := context.WithCancel(ctx)
		var show sync.WaitGroup
		show.Go(func() {
			l.Show(showing, string(v.ID)+"."+v.Swarm, model.Neighbour{Swarm: v.Swarm, Member: v.Self, Bulk: self.Bulk, Gossip: self.Gossip}, ds.Log)
		})
		for now := v; now.Self == v.Self && ctx.Err() == nil; now = ds.Cluster.View() { // a merge can change the index
			now.Await(ctx, nil)
		}
		stop()
		show.Wait()
	}
	return nil
}

// gossipSeeds returns the addresses that gossip tries when it rejoins the swarm. These are the
// addresses in the address book, and the invite's addresses of an offline operator's node. If all
// other members are offline, every call also adds neighbours on the local network. If only some
// members are offline, one in every neighbourSearchInterval calls does so.
//
// A node with several addresses first confirms one of them. Members that have received a wrong
// address accept the right one only after they have declared this node dead.
func (ds *Service) gossipSeeds(ctx context.Context) []string {
	out := ds.reached.recent()
	v := ds.Cluster.View()
	operator := v.Member(ds.Cluster.Membership.Operator)
	for _, a := range ds.Book.All() {
		if m, ok := ds.Cluster.Gossip.Lookup(a.Member); !ok || m.Host != a.Host || m.Port != a.Gossip { // otherwise gossip knows it
			out = append(out, hostPort(a.Host, a.Gossip))
		}
		if operator == nil || a.Member != operator.Index || ds.Cluster.MayBeOnline(operator.Key) {
			continue
		}
		for _, addr := range ds.Cluster.Membership.Addrs {
			if host, _, err := net.SplitHostPort(addr); err == nil && host != a.Host {
				out = append(out, hostPort(host, a.Gossip))
			}
		}
	}
	var near []model.Neighbour
	if ds.round++; ds.Cluster.MissesMembers(v, ds.round%neighbourSearchInterval == 0) {
		near = ds.Neighbours(ctx, v.Swarm)
		ds.Paths.foundNearby(near)
	}
	if ds.hasChoice() && ds.contactMembers(ctx, near) && ds.awaitRecheck(ctx) {
		ds.round-- // so that the next call searches too
		return nil // gossip restarts at the new address, and calls again
	}
	for _, at := range near {
		out = append(out, netip.AddrPortFrom(at.Host, at.Gossip).String())
	}
	return slices.DeleteFunc(out, ds.IsOwnAddress)
}
