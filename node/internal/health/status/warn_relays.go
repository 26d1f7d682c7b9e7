package status

import "github.com/starling-swarm/starling/gossip"

// warnRelayedVoters warns about voters that are online only through relays.
func warnRelayedVoters(c *localCheck) {
	var names []string
	for _, w := range c.status.Quorum.Voters {
		if g := c.Members[w.Index]; g.Relayed && g.State <= gossip.Suspect {
			names = append(names, string(w.ID))
		}
	}
	c.warn(len(names) > 0, "voter_relayed",
		"a robot or base station that accepts connections replaces such a voter within 5 to 10 minutes; if there is none, add one, or return the voter to the network of the other voters",
		"these voters are online only through relays, so decisions depend on those relays: %s", robotList(names))
}
