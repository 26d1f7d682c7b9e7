package discovery

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/model"
)

// maxStoredContacts limits the entries of the address book that contactMembers tries at a time.
const maxStoredContacts = 4

// hasChoice reports whether this node must select one of several addresses.
func (ds *Service) hasChoice() bool { return ds.fixedHost() == "" && len(ds.lastOwnAddresses()) > 1 }

// contactMembers opens an authenticated connection to one member, and reports whether it succeeded.
// The connection confirms an address for the nodes at both ends, including nodes of older builds.
//
// It tries the given neighbours, except those that gossip already reaches. While this node's
// address is unconfirmed, it tries all neighbours and some entries of the address book.
func (ds *Service) contactMembers(ctx context.Context, near []model.Neighbour) bool {
	confirmed := ds.confirmed.Load()
	// A neighbour responds over both IP versions. Prefer IPv4, as the ranking of addresses does.
	ipv4 := slices.ContainsFunc(near, func(n model.Neighbour) bool { return n.Host.Is4() })
	targets := map[member.Index]string{}
	for _, n := range near {
		if m, ok := ds.Cluster.Gossip.Lookup(n.Member); n.Host.Is4() == ipv4 && !(confirmed && ok && m.State == gossip.Alive) {
			targets[n.Member] = network.BulkAddr(n)
		}
	}
	if !confirmed {
		for _, a := range ds.Book.upTo(maxStoredContacts) {
			if addr := hostPort(a.Host, a.Bulk); targets[a.Member] == "" && !ds.IsOwnAddress(addr) {
				targets[a.Member] = addr
			}
		}
	}

	ctx, connected := context.WithCancelCause(ctx)
	defer connected(nil)
	var attempts sync.WaitGroup
	v := ds.Cluster.View()
	for _, i := range slices.Sorted(maps.Keys(targets)) {
		if key := v.KeyOf(i); i != v.Self && !key.IsZero() {
			attempts.Go(func() {
				if ds.Contact(ctx, key, targets[i]) == nil {
					connected(errConnected)
				}
			})
		}
	}
	attempts.Wait()
	return context.Cause(ctx) == errConnected
}

// errConnected cancels the remaining attempts of contactMembers.
var errConnected = errors.New("discovery: connected to a member")

// awaitRecheck makes AnnounceAddress select the address at once. It reports whether the address has
// changed.
func (ds *Service) awaitRecheck(ctx context.Context) bool {
	changed := make(chan bool, 1)
	select {
	case ds.recheckNow <- changed:
		return <-changed
	case <-ctx.Done():
		return false
	}
}

// IsOwnAddress reports whether addr, as "host:port", leads to one of this node's own listeners.
// Identical robots have identical addresses on their inner networks, so such an address can appear
// in an invite or in another member's gossip. Other nodes on this machine have other ports.
func (ds *Service) IsOwnAddress(addr string) bool {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return false
	}
	ip := at.Addr().Unmap()
	local := ip.String() == loopbackHost || slices.Contains(ds.lastOwnAddresses(), ip)
	return local && slices.ContainsFunc([]net.Listener{ds.Ports.Streams, ds.Ports.Bulk, ds.Ports.Control}, func(l net.Listener) bool {
		own, err := netip.ParseAddrPort(l.Addr().String())
		return err == nil && own.Port() == at.Port() && (own.Addr().IsUnspecified() || own.Addr().Unmap() == ip)
	})
}

func hostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
