package relay

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

const (
	// dialBackBurst is how many dial-backs a member may request at once. After that it gets one per
	// Timing.Retry. It allows for two checks in a row.
	dialBackBurst = 2*robotFailures + 2
	// unknownPulls is how long gossip gets to deliver a member's address, in intervals of Timing.Pull.
	unknownPulls = 2
)

// handleDialBack probes the requester's address. Only a node that the voters can reach does so. Robots
// behind one NAT router would otherwise confirm each other.
func (s *Service) handleDialBack(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	addr, err := netip.ParseAddrPort(string(request))
	if err != nil {
		return nil, err
	}
	v, t := s.Cluster.View(), s.Cluster.Timing
	r, me := s.verdict(), v.Me()
	if me == nil || r != network.Reachable && !isAnchor(v, me) {
		return []byte{inconclusive}, nil
	}
	m := v.Member(peer)
	if m == nil || !s.requesters.allow(m.Index, t.Retry) {
		return []byte{inconclusive}, nil
	}
	done, err := s.dialBacks.Acquire(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer done()
	if r == network.OutboundOnly {
		if s.confirmsBase(ctx, m) {
			return []byte{dialedBack}, nil
		}
		return []byte{inconclusive}, nil
	}
	known := s.awaitAddress(ctx, peer, addr)
	if unknownFor := s.requesters.noteAddress(m.Index, known); known {
		err = s.RPC.Control.Probe(ctx, addr.String(), peer)
	} else if unknownFor < unknownPulls*t.Pull && slices.Contains(s.RPC.Control.From(peer), addr.Addr()) {
		return []byte{inconclusive}, nil // there is no NAT, so gossip is probably late
	} else {
		err = errors.New("this node does not know that address for the member")
	}
	if err == nil || r != network.Reachable && s.confirmsBase(ctx, m) {
		return []byte{dialedBack}, nil
	}
	s.Log.Debug("cannot dial back", "peer", s.Cluster.PeerName(peer), "addr", addr, "err", err)
	if s.Discovery.Paths.BypassesTunnel(peer, addr.Addr()) {
		return []byte{inconclusive}, nil
	}
	const roundTrips = 4 // twice those of a probe
	if link, _ := s.RPC.Control.Link(peer); (!known || errors.Is(err, context.DeadlineExceeded)) && roundTrips*link.RTT > t.Dial {
		return []byte{inconclusive}, nil // the link is congested
	}
	return []byte{notDialed}, nil
}

// confirmsBase reports whether m is a base station that this node reaches at an outside address, while
// this node is an operator's node and the only anchor. Such a laptop may be behind NAT itself. It would
// otherwise leave the swarm without any member that can give a verdict or be a relay.
func (s *Service) confirmsBase(ctx context.Context, m *member.Member) bool {
	at, known := s.Discovery.Book.Lookup(m.Index)
	if e := s.Cluster.View().Electorate; !known || !s.Cluster.OperatorNode || m.Role != member.Base || e != nil && len(e.Voters) > 1 {
		return false
	}
	return slices.ContainsFunc(s.Discovery.Paths.Outside(m.Key), func(host string) bool {
		return s.RPC.Control.Probe(ctx, net.JoinHostPort(host, strconv.Itoa(int(at.Control))), m.Key) == nil
	})
}

// awaitAddress reports whether addr is one of the addresses at which this node dials the member anyway.
// A request can overtake the gossip about a new address, so it waits for up to a dial timeout.
func (s *Service) awaitAddress(ctx context.Context, peer envelope.Key, addr netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, s.Cluster.Timing.Dial)
	defer cancel()
	return s.History.Await(ctx, func() bool { return slices.Contains(s.Discovery.Resolve(peer, pace.Control), addr.String()) })
}

// requesters tracks the members that have requested a dial-back. It has at most member.MaxMembers
// entries. The zero value is ready to use.
type requesters struct {
	mu  sync.Mutex
	all map[member.Index]*requester
}

type requester struct {
	limit        *rate.Limiter
	unknownSince time.Time // zero if its last request named a known address
}

// allow reports whether a member's request is within the rate limit of one per interval.
func (rs *requesters) allow(i member.Index, interval time.Duration) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.all == nil {
		rs.all = map[member.Index]*requester{}
	}
	if rs.all[i] == nil {
		rs.all[i] = &requester{limit: rate.NewLimiter(rate.Every(interval), dialBackBurst)}
	}
	return rs.all[i].limit.Allow()
}

// noteAddress records whether an allowed request names a known address. It returns for how long the
// member has named only unknown addresses.
func (rs *requesters) noteAddress(i member.Index, known bool) time.Duration {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.all[i]
	if known {
		r.unknownSince = time.Time{}
		return 0
	}
	if r.unknownSince.IsZero() {
		r.unknownSince = time.Now()
	}
	return time.Since(r.unknownSince)
}
