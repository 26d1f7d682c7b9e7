package metadata

import (
	"slices"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// revokedHosts holds the IP addresses of the members that were revoked during the current rotation of
// the gossip key; see gossip.Membership.Ignore.
type revokedHosts []string

// after returns the addresses to ignore once the roster has changed from before to that of v. A new
// member clears the list, because it may be a revoked machine that has joined again.
func (hosts revokedHosts) after(before *member.Roster, v *verified.View, hostOf func(member.Index) string) revokedHosts {
	if len(v.KeysInUse) == 1 && v.GossipKey >= v.Roster.GossipKey { // no revoked member has a valid key
		return nil
	}
	if before == v.Roster {
		return hosts
	}
	for i := range v.Roster.Members {
		m, was := &v.Roster.Members[i], before.At(member.Index(i))
		same := was != nil && was.Key == m.Key
		if !m.Revoked && !same {
			return nil
		}
		if m.Revoked && same {
			if host := hostOf(m.Index); host != "" && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}

// gossipHost returns a member's IP address, or "" if it is unknown.
func (sy *Syncer) gossipHost(i member.Index) string {
	if g, heard := sy.Cluster.Gossip.Lookup(i); heard {
		return g.Host
	}
	at, _ := sy.Discovery.Book.Lookup(i) // gossip may have dropped the member already
	return at.Host
}
