package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"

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
