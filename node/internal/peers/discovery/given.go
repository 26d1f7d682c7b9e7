package discovery

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/join"
)

// A given address comes from the invite or from the user. It may be on none of the member's
// interfaces, and the only address at which this node can reach any member.

// identify returns the member that claims to listen at a bulk address.
func (p *Paths) identify(ctx context.Context, addr string) (envelope.Key, error) {
	key, err := p.cfg.RPC.Bulk.Identify(ctx, addr)
	if err == nil && (key == p.cfg.Cluster.Key() || !p.cfg.Cluster.IsMember(key)) {
		err = nodeerr.ErrStranger
	}
	return key, err
}

// keep stores a given host for Resolve. It replaces the member's previous one.
func (p *Paths) keep(key envelope.Key, host string) {
	p.directory.update(key, func(e *directoryEntry) { e.given = host })
}

// keepInviteAddresses keeps the addresses of the invite at which members respond, unless this node has
// joined on a local network. The first address is the one through which it has joined. The others lead
// to further relays, which may be the only ones that are online at the next start.
func (p *Paths) keepInviteAddresses(ctx context.Context) {
	ms := &p.cfg.Cluster.Membership
	hasGiven := func(key envelope.Key) bool { return p.directory.lookup(key).given != "" }
	attempts, isNew := 1, !slices.ContainsFunc(p.otherMembers(), hasGiven)
	if isNew {
		attempts = maxAttempts
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	book := p.book.All()
	for n, addr := range ms.Addrs {
		host, _, err := net.SplitHostPort(addr)
		ip, _ := netip.ParseAddr(host) // it may be a name
		unusable := err != nil || p.machine.Load().isLocal(ip)
		var advertiser envelope.Key
		if i := slices.IndexFunc(book, func(a join.Address) bool { return hostPort(a.Host, a.Bulk) == addr }); i >= 0 {
			advertiser = p.cfg.Cluster.View().KeyOf(book[i].Member)
		}
		isKnown := func(key envelope.Key) bool { return slices.Contains(p.Outside(key), host) }
		switch joinedAt := n == 0 && isNew; {
		case unusable && n == 0:
			return
		case joinedAt && !advertiser.IsZero():
			p.keep(advertiser, host)
		case joinedAt || !unusable && advertiser.IsZero() && !slices.ContainsFunc(p.otherMembers(), isKnown):
			probes.Go(func() {
				if key, ok := p.awaitMember(ctx, addr, attempts); ok && (joinedAt || key != ms.Operator && !hasGiven(key)) {
					p.keep(key, host)
				}
			})
		}
	}
}

// awaitMember is like identify, but retries with backoff.
func (p *Paths) awaitMember(ctx context.Context, addr string, attempts int) (key envelope.Key, ok bool) {
	for attempt := range attempts {
		key, err := p.identify(ctx, addr)
		if err == nil {
			return key, true
		}
		p.cfg.Log.Debug("no member at the invite's address", "addr", addr, "err", err)
		if errors.Is(err, p2p.ErrRefused) || !async.Sleep(ctx, p.cfg.Cluster.Timing.Retry<<attempt) {
			break
		}
	}
	return key, false
}

// bulkPort is the default bulk port.
const bulkPort = 7947

// contactGiven pulls from the member with the gossip address at, and keeps the host that the user has
// given for it. Unlike a gossip exchange, this works on a relayed node too.
func (ds *Service) contactGiven(ctx context.Context, host string, at netip.AddrPort) error {
	port, all := uint16(bulkPort), ds.Book.All()
	if i := slices.IndexFunc(all, func(a join.Address) bool { return a.Gossip == at.Port() }); i >= 0 {
		port = all[i].Bulk
	} else if at.Port() != gossipPort {
		return nodeerr.ErrStranger
	}
	addr := netip.AddrPortFrom(at.Addr(), port).String()
	key, err := ds.Paths.identify(ctx, addr)
	if err == nil {
		err = ds.Contact(ctx, key, addr)
	} else if errors.Is(err, nodeerr.ErrStranger) && ds.Cluster.OperatorNode {
		err = ds.letJoin(ctx, key, addr)
	}
	if err == nil && !ds.Paths.machine.Load().isLocal(at.Addr()) {
		ds.Paths.keep(key, host)
	}
	return err
}
