// Package network abstracts a node's sockets, so that the simulator can replace them. It implements
// the abstraction for the operating system, and opens the node's ports.
package network

import (
	"context"
	"log/slog"
	"net"
	"net/netip"

	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Network is a node's only way to other machines. The operating system's is
// OSNetwork; a simulator brings its own. What it sends for a socket is of the socket's
// class, pace.Control or pace.Bulk: where links know classes, control goes first and
// bulk last.
type Network interface {
	// ListenPacket opens addr ("host:port", port 0 picks one) for datagrams.
	ListenPacket(ctx context.Context, addr string, c pace.Class) (net.PacketConn, error)
	// Listen opens addr for streams.
	Listen(ctx context.Context, addr string, c pace.Class) (net.Listener, error)
	// Dial opens a stream to addr, whose host is a name or an IP address.
	Dial(ctx context.Context, addr string, c pace.Class) (net.Conn, error)
	// Host is the address at which the machine that has addr reaches this one,
	// as far as this machine can tell.
	Host(addr string) (string, error)
}

// A MobileNetwork is a Network whose machine gets and loses addresses while it runs. Of
// any other a node asks Host once, and believes the answer for as long as it runs.
type MobileNetwork interface {
	Network
	// Addresses are those at which others may reach this machine now, the likeliest
	// first. Loopback is none.
	Addresses() ([]netip.Addr, error)
	// WatchAddresses calls changed whenever Addresses may have changed, until ctx ends.
	WatchAddresses(ctx context.Context, changed func())
}

// A LocalNetwork is a Network on which members near each other are found though no
// address is known. What it finds is a hint: who answers must still prove a key.
type LocalNetwork interface {
	Network
	// Show answers those who look for the neighbour's swarm, until ctx ends. name must be
	// one that nobody else near has.
	Show(ctx context.Context, name string, n Neighbour, log *slog.Logger)
	// Find returns who near this machine shows itself as of the swarm. It takes some seconds.
	Find(ctx context.Context, swarm string) ([]Neighbour, error)
}

// A Neighbour is a member as it shows itself to machines near it.
type Neighbour struct {
	Swarm        string
	Member       member.Index
	Host         netip.Addr // empty in what Show is given: the network knows it
	Bulk, Gossip uint16     // ports
}

// Dialer is n's Dial for one class.
func Dialer(n Network, c pace.Class) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) { return n.Dial(ctx, addr, c) }
}

// BulkAddr returns the address of a neighbour's bulk listener.
func BulkAddr(n Neighbour) string { return netip.AddrPortFrom(n.Host, n.Bulk).String() }
