package discovery

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/join"
)

// A given address comes from the invite or from the user. It may be on none of the member's
// interfaces, and the only address at which this node can reach any member.

// identify returns the member that claims to listen at a bulk address.
func (p *Paths) identify(ctx context.Context, addr string) (envelope.Key, error) {
	key, err := p.cfg.RPC.Bulk.Identify(ctx, addr)
	if err == nil && (key == p.cfg.Cluster.Key() || !p.cfg.Cluster.IsMember(key)) {
		err = model.ErrStranger
	}
	return key, err
}

// keep stores a given host for Resolve. It replaces the member's previous one.
func (p *Paths) keep(key envelope.Key, host string) {
	p.directory.update(key, func(e *directoryEntry) { e.given = host })
}

// keepInviteAddress keeps the address through which this node has joined, unless it is on a local
// network. The member there is the operator's node or one of its relays.
func (p *Paths) keepInviteAddress(ctx context.Context) {
	addrs := p.cfg.Cluster.Membership.Addrs
	if len(addrs) == 0 {
		return
	}
	host, _, err := net.SplitHostPort(addrs[0])
	ip, _ := netip.ParseAddr(host) // it may be a name
	kept := func(key envelope.Key) bool { return p.directory.lookup(key).given != "" }
	if err != nil || p.machine.Load().isLocal(ip) || slices.ContainsFunc(p.otherMembers(), kept) {
		return
	}
	for _, a := range p.book.All() {
		if key := p.cfg.Cluster.View().KeyOf(a.Member); hostPort(a.Host, a.Bulk) == addrs[0] && !key.IsZero() {
			p.keep(key, host)
			return
		}
	}
	for attempt := range maxAttempts {
		key, err := p.identify(ctx, addrs[0])
		if err == nil {
			p.keep(key, host)
			return
		}
		p.cfg.Log.Debug("no member at the invite's address", "addr", addrs[0], "err", err)
		if errors.Is(err, p2p.ErrRefused) || !async.Sleep(ctx, p.cfg.Cluster.Timing.Retry<<attempt) {
			return
		}
	}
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
		return model.ErrStranger
	}
	addr := netip.AddrPortFrom(at.Addr(), port).String()
	key, err := ds.Paths.identify(ctx, addr)
	if err == nil {
		err = ds.Contact(ctx, key, addr)
	} else if errors.Is(err, model.ErrStranger) && ds.Cluster.OperatorNode {
		err = ds.letJoin(ctx, key, addr)
	}
	if err == nil && !ds.Paths.machine.Load().isLocal(at.Addr()) {
		ds.Paths.keep(key, host)
	}
	return err
}
