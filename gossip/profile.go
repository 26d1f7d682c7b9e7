package gossip

import (
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
)

// A Profile is a set of timers for one kind of network. All members of a swarm must use the same
// one, because failure detection assumes equal probe intervals.
type Profile uint8

// The profiles.
const (
	LAN    Profile = 0 // wired or good Wi-Fi: milliseconds, hardly any loss
	Mesh   Profile = 1 // a lossy radio mesh, shared by everybody
	Local  Profile = 2 // tests and demonstrations on one machine
	Narrow Profile = 3 // a radio below 1 Mbit/s, shared by everybody
)

// String is "lan", "mesh", "local" or "narrow".
func (p Profile) String() string {
	switch p {
	case LAN:
		return "lan"
	case Mesh:
		return "mesh"
	case Local:
		return "local"
	case Narrow:
		return "narrow"
	}
	return fmt.Sprintf("profile %d", uint8(p))
}

const (
	// dialTimeout bounds a dial. A robot that takes longer is out of range, and the rejoin loop has
	// other addresses to try.
	dialTimeout = 3 * time.Second
	// reclaimAfter is how long a member must be dead before it may return at another address. In
	// memberlist, zero would mean never.
	reclaimAfter = time.Second
)

// Rejoin returns the interval, ± 50 %, at which members that are not alive are retried.
func (p Profile) Rejoin() time.Duration {
	switch p {
	case Local:
		return time.Second
	case Narrow:
		return 2 * time.Minute
	}
	return 30 * time.Second
}

// MetaInterval returns the minimum time between two metadata updates of one member, in a swarm of
// the given size. Gossip can carry only about ten updates per second for the whole swarm. On a
// mesh, the interval keeps the swarm at a quarter of that rate or less, even if the metadata of all
// members changes constantly.
func (p Profile) MetaInterval(members int) time.Duration {
	n := time.Duration(members)
	switch p {
	case Mesh:
		return max(10*time.Second, n*400*time.Millisecond)
	case Local:
		return 100 * time.Millisecond
	case Narrow:
		return max(30*time.Second, n*2*time.Second)
	}
	return max(time.Second, n*100*time.Millisecond)
}

// memberlist returns the profile as a memberlist configuration.
func (p Profile) memberlist() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.TCPTimeout = 10 * time.Second
	c.DeadNodeReclaimTime = reclaimAfter
	c.UDPBufferSize = 1200 // fits every MTU in the field, tunnels included
	switch p {
	case LAN:
		// Half of memberlist's default rate. With 100 idle members, each sends less than 1 kbit/s,
		// and a dead member is detected in 18 s (TestIdleTraffic).
		c.ProbeInterval = 2 * time.Second
		c.PushPullInterval = time.Minute
	case Mesh:
		c.ProbeInterval = 3 * time.Second
		// Responses take seconds on a congested radio, and a probe that times out adds four
		// indirect probes. The last third of the interval is left for those. TCP pings are disabled
		// because they cost ten packets, while an indirect probe costs two.
		c.ProbeTimeout = 2 * time.Second
		c.DisableTcpPings = true
		c.SuspicionMult = 5
		c.SuspicionMaxTimeoutMult = 6
		c.IndirectChecks = 4
		// This limits each member to 3.6 kB/s of gossip. At twice the rate and with one more
		// recipient, four suspicions per second saturate a radio shared by a hundred members.
		// Probes then fail and cause more suspicions.
		c.GossipInterval = time.Second
		c.GossipToTheDeadTime = 5 * time.Minute
		c.PushPullInterval = 2 * time.Minute
	case Narrow:
		// Every packet takes ten milliseconds of shared airtime, whatever its size. With the mesh
		// timers, ten members saturate a 200 kbit/s radio during a rollout.
		c.ProbeInterval = 15 * time.Second
		c.ProbeTimeout = 8 * time.Second
		c.DisableTcpPings = true
		c.SuspicionMult = 4
		c.SuspicionMaxTimeoutMult = 3
		c.IndirectChecks = 2
		c.GossipInterval = 3 * time.Second
		c.GossipToTheDeadTime = 10 * time.Minute
		c.PushPullInterval = 5 * time.Minute
		c.TCPTimeout = 30 * time.Second
	case Local:
		c.ProbeInterval = 200 * time.Millisecond
		c.ProbeTimeout = 100 * time.Millisecond
		c.GossipInterval = 50 * time.Millisecond
		c.GossipToTheDeadTime = 5 * time.Second
		c.PushPullInterval = 5 * time.Second
		c.TCPTimeout = 2 * time.Second
	}
	return c
}
