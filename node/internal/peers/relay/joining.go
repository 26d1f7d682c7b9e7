package relay

import (
	"net"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// maxInviteAddresses is the most that an invite can hold. Each unreachable address delays a joining
// robot by one dial timeout, so the likely ones come first.
const maxInviteAddresses = 16

// InviteAddresses returns the bulk addresses through which robots may reach this node to join: those of
// its relays, its own, and those of the members that are reachable from other networks. The last group
// includes offline members, because an invite outlasts an outage and a move of this machine. The list is
// empty if this machine has no network.
func (s *Service) InviteAddresses(v *verified.View) (out []string) {
	own := s.Discovery.InviteAddresses(v)
	if len(own) == 0 {
		return nil
	}
	var all []string
	add := func(i member.Index, hosts ...string) {
		at, known := s.Discovery.Book.Lookup(i)
		for _, host := range hosts {
			if known && host != "" {
				all = append(all, net.JoinHostPort(host, strconv.Itoa(int(at.Bulk))))
			}
		}
	}
	for _, i := range s.Cluster.Gossip.Relays(v.Self) {
		add(i, append(slices.Clone(s.Discovery.Paths.Further(v.KeyOf(i))), s.choice.hostOf(i))...)
	}
	all = append(all, own...)
	others := s.candidates()
	slices.SortStableFunc(others, func(a, b candidate) int { return a.rank() - b.rank() })
	for _, m := range others {
		add(m.Index, s.Discovery.Paths.Outside(m.Key)...)
	}
	for _, m := range others {
		if at, _ := s.Discovery.Book.Lookup(m.Index); m.Role == member.Base && !m.public {
			add(m.Index, at.Host)
		}
	}
	for _, addr := range all {
		if len(out) < maxInviteAddresses && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	return out
}

// mayRelayJoin allows a non-member to connect to an operator's node, which lets it do nothing but join.
// The non-member must name that node's key, which it learns from an invite.
func (s *Service) mayRelayJoin(from, to envelope.Key) bool {
	return !s.Cluster.IsMember(from) && s.Cluster.IsPerson(to) && !s.wanted()
}
