package demo

import (
	"fmt"
	"time"
)

// A bad link adds delay and packet loss between programs on one machine. It needs no
// privileges if the system allows user namespaces, and has no effect outside its network namespace.
//
// Each member has a listen address, 10.99.0.i, and an advertised address, 10.99.1.i. Packets for an
// advertised address are routed to a TUN device that this program reads. The program converts both
// addresses to the other kind and writes the packet back, as if it had arrived from outside:
//
//	10.99.0.1 → 10.99.1.2    becomes    10.99.1.1 → 10.99.0.2
//
// The sum of both addresses is unchanged, so all checksums remain valid.

// A badLink describes the impairments that apply to each packet.
type badLink struct {
	Delay time.Duration // one-way
	Loss  float64       // fraction of packets, from 0 to 1
}

// maxLinkMembers is the maximum number of members.
const maxLinkMembers = 250

// listenAddr returns the listen address of member i, for i from 1 to maxLinkMembers.
func listenAddr(i int) string { return fmt.Sprintf("10.99.0.%d", i) }

// advertisedAddr returns the address at which other members reach member i.
func advertisedAddr(i int) string { return fmt.Sprintf("10.99.1.%d", i) }

const (
	ipv4Header = 20
	// source and target are the offsets of the third byte of each address in an IPv4 header.
	source, target = 14, 18
)

// reflectPacket rewrites the addresses of an IPv4 packet in place, so that member j receives it. A
// packet from listenAddr(i) to advertisedAddr(j) becomes a packet from advertisedAddr(i) to
// listenAddr(j). reflectPacket returns false for any other packet.
func reflectPacket(p []byte) bool {
	if len(p) < ipv4Header || p[0]>>4 != 4 || p[source] != 0 || p[target] != 1 {
		return false
	}
	p[source], p[target] = 1, 0
	return true
}
