package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
)

// ErrConfig is wrapped by every error about invalid arguments to New and SetKeys.
var ErrConfig = errors.New("gossip: invalid configuration")

// Config configures a Membership. New takes ownership of the sockets, and closes them if it fails.
type Config struct {
	// Self is this node's index in the roster.
	Self member.Index
	// Swarm separates swarms that share a network. It has 1 to member.MaxSwarmBytes bytes.
	Swarm string
	// Keys are the gossip encryption keys, 32 bytes each, newest first. The first encrypts, and all
	// are tried for decryption. At least one is required. See SetKeys.
	Keys [][]byte
	// Packets and Streams are the sockets, on one port.
	Packets net.PacketConn
	Streams net.Listener
	// Dial opens a stream to another member's Streams listener. It must honour ctx.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Advertise is the IP address and port at which other members reach this node. Empty means the
	// address of Streams, which must then not be a wildcard address.
	Advertise string
	// Profile is the same for the whole swarm. Zero is LAN.
	Profile Profile
	// Admit reports whether member i is allowed at this IP address, meaning that it is in the
	// roster and not revoked. It is called under memberlist's lock, so it must not block or call
	// the Membership. Nil admits every index below member.MaxMembers.
	Admit func(i member.Index, host string) bool
	// Seeds returns "host:port" gossip addresses to try when rejoining, for example from the invite
	// or from an earlier run. The rejoin loop calls it, and it may block briefly. Nil means no
	// seeds.
	Seeds func() []string
	// Meta is this node's initial metadata.
	Meta Meta
	// Log is the logger. Nil discards all output.
	Log *slog.Logger
}

func (c *Config) check() error {
	var errs []error
	complain := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%w: "+format, append([]any{ErrConfig}, args...)...))
	}
	if c.Self >= member.MaxMembers {
		complain("Self is %d, but a swarm has at most %d members", c.Self, member.MaxMembers)
	}
	if c.Swarm == "" || len(c.Swarm) > member.MaxSwarmBytes {
		complain("swarm %q must have 1 to %d bytes", c.Swarm, member.MaxSwarmBytes)
	}
	if err := checkKeys(c.Keys); err != nil {
		errs = append(errs, err)
	}
	if c.Packets == nil || c.Streams == nil || c.Dial == nil {
		complain("Packets, Streams and Dial are required")
	}
	if c.Profile > Narrow {
		complain("%s is unknown; choose lan, mesh, local or narrow", c.Profile)
	}
	return errors.Join(errs...)
}

// address returns the address to advertise.
func (c *Config) address() (netip.AddrPort, error) {
	text := c.Advertise
	if text == "" {
		text = c.Streams.Addr().String()
	}
	a, err := parseAddrPort(text)
	if err != nil || a.Addr().IsUnspecified() {
		return a, fmt.Errorf("%w: other members cannot reach %q; set Advertise to an IP address and port of this machine", ErrConfig, text)
	}
	return a, nil
}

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
func (p Profile) String() string { return human.Enum(p, "profile", "lan", "mesh", "local", "narrow") }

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
		// If most members lose power together, the others take the missing responses for a fault of their
		// own, and multiply the probe interval by this. With the default of 8, they would report 64 such
		// members as alive for a quarter of an hour.
		c.AwarenessMaxMultiplier = 3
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
