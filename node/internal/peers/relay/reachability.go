package relay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// The request of dialBackProtocol is the requester's control address, as "ip:port". The response is
// one of these bytes.
const (
	dialedBack   byte = 1
	notDialed    byte = 2
	inconclusive byte = 3 // the responder's own failure or success would prove nothing
)

const (
	maxAddressBytes = 64
	// A node is outbound-only after this many failed dial-backs in a row. A wrong verdict is cheap for an
	// operator's node, whose user is waiting. It would keep a robot from becoming a voter.
	robotFailures, operatorFailures = 3, 2
	// maxCheckers limits the members that one check asks.
	maxCheckers = 8
	// recheckPulls is the longest interval between checks, in intervals of Timing.Pull. A firewall can
	// change while the address stays the same.
	recheckPulls = 20
)

// CheckReachability finds out whether members can connect to this node: at the start, after a change of
// its address, when gossip packets stop arriving, and periodically.
func (s *Service) CheckReachability(ctx context.Context) error {
	if s.OutboundOnly {
		return nil
	}
	t := s.Cluster.Timing
	for backoff := t.Retry; ; {
		at := s.position()
		conclusive := s.check(ctx)
		pause := recheckPulls * t.Pull
		if !conclusive || s.verdict() == network.OutboundOnly {
			pause, backoff = backoff, min(2*backoff, pause)
		} else {
			backoff = t.Retry
		}
		if !s.awaitCheck(ctx, at, pause) {
			return nil
		}
		now := s.position()
		if now != at {
			backoff = t.Retry
		}
		if now.host != at.host && s.verdict() == network.Reachable {
			s.setVerdict(network.ReachabilityUnknown)
		}
	}
}

// A position is what a verdict depends on.
type position struct {
	host    string
	metered bool
	alone   bool // no other member is online
}

func (s *Service) position() position {
	self := s.Cluster.View().Self
	others := slices.ContainsFunc(s.Cluster.Gossip.Members(), func(m gossip.Member) bool { return m.Index != self && m.State <= gossip.Suspect })
	return position{s.Discovery.Host(), s.Cluster.Metered.Load(), !others}
}

// awaitCheck waits until the next check is due, and reports false if ctx ends first.
func (s *Service) awaitCheck(ctx context.Context, at position, pause time.Duration) bool {
	due := time.After(async.Jitter(pause))
	tick := time.NewTicker(s.Cluster.Timing.Pull / 2)
	defer tick.Stop()
	received := s.Cluster.Gossip.Stats().ReceivedPackets
	for {
		changed := s.History.Changed()
		if s.position() != at {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-due:
			return true
		case <-changed:
		case <-tick.C:
			before := received
			received = s.Cluster.Gossip.Stats().ReceivedPackets
			if received == before && s.verdict() == network.Reachable {
				return true
			}
		}
	}
}

// check asks members to dial back, and reports whether it has reached a verdict.
func (s *Service) check(ctx context.Context) bool {
	v := s.Cluster.View()
	if s.Cluster.Metered.Load() && !v.IsVoter() {
		return false // it is relayed anyway
	}
	failures := robotFailures
	if s.verdict() == network.OutboundOnly {
		failures = 1
	} else if s.Cluster.OperatorNode {
		failures = operatorFailures
	}
	for {
		self, ok := s.Discovery.Self(v)
		if !ok {
			return false
		}
		pause := time.After(s.Cluster.Timing.Retry / 2)
		addr := net.JoinHostPort(self.Host, strconv.Itoa(int(self.Control)))
		result, err := rpc.Hedge(ctx, s.checkers(), s.Cluster.Timing.HedgeDelay(), func(ctx context.Context, k envelope.Key) ([]byte, error) {
			result, err := s.RPC.Call(ctx, k, dialBackProtocol, []byte(addr), 1)
			if err == nil && (len(result) != 1 || result[0] != dialedBack && result[0] != notDialed) {
				err = fmt.Errorf("%s cannot check it", s.Cluster.PeerName(k))
			}
			return result, err
		})
		if err != nil {
			s.Log.Debug("reachability not checked", "addr", addr, "err", err)
			return false
		}
		if result[0] == dialedBack {
			s.setVerdict(network.Reachable)
			return true
		}
		if failures--; failures == 0 {
			s.setVerdict(network.OutboundOnly)
			return true
		}
		select {
		case <-pause:
		case <-ctx.Done():
			return false
		}
	}
}

// checkers lists the members to ask for a dial-back. The voters come first, because they decide what
// reachable means. Two unconnected voters are enough to try before the base stations.
func (s *Service) checkers() []envelope.Key {
	const (
		connectedVoter = iota
		someVoter
		base
		connected
		other
	)
	v, control, bulk := s.Cluster.View(), s.RPC.Control.Connected(), s.RPC.Bulk.Connected()
	var ranks [other + 1][]envelope.Key
	for _, i := range rand.Perm(len(v.Roster.Members)) {
		m := &v.Roster.Members[i]
		g, known := s.Cluster.Gossip.Lookup(m.Index)
		hasLink, rank := slices.Contains(control, m.Key) || slices.Contains(bulk, m.Key), other
		public := len(s.Discovery.Paths.Outside(m.Key)) > 0 // its gossip port may not be forwarded
		switch {
		case m.Index == v.Self || m.Revoked || g.Relayed && g.State == gossip.Alive || !hasLink && !public && (!known || g.State > gossip.Suspect):
			continue
		case isAnchor(v, m) && slices.Contains(control, m.Key):
			rank = connectedVoter
		case isAnchor(v, m) && len(ranks[someVoter]) < 2:
			rank = someVoter
		case v.IsVoter() && len(v.Electorate.Voters) > 1 && !isAnchor(v, m):
			continue // a voter only has to be reachable for the other voters
		case m.Role == member.Base || public:
			rank = base
		case hasLink:
			rank = connected
		}
		ranks[rank] = append(ranks[rank], m.Key)
	}
	all := slices.Concat(ranks[:]...)
	return all[:min(len(all), maxCheckers)]
}

// isAnchor reports whether m is a voter or, before the bootstrap, the founder.
func isAnchor(v *verified.View, m *member.Member) bool {
	if v.Electorate == nil {
		return m.Index == cluster.Founder
	}
	return v.Electorate.Has(m.Index)
}
