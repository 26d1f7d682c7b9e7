// Package dnssd discovers members of a swarm on the local network with multicast DNS service
// discovery (RFC 6762, RFC 6763). "avahi-browse -r _starling._tcp" lists them too.
//
// The results are only hints. Any host can respond, so a member must still authenticate with its
// key.
package dnssd

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/starling-swarm/starling/gossip/member"
)

const (
	service = "_starling._tcp"
	domain  = "local."
	port    = 5353
)

var groups = map[bool]netip.Addr{true: netip.MustParseAddr("224.0.0.251"), false: netip.MustParseAddr("ff02::fb")} // multicast groups; the key is true for IPv4

// A Neighbour is a member as advertised on the local network.
type Neighbour struct {
	Swarm        string
	Member       member.Index
	Host         netip.Addr
	Bulk, Gossip uint16 // ports
}

// txtRecord returns the TXT record, which holds the fields that the SRV and A records lack.
func (n Neighbour) txtRecord() []string {
	return []string{"swarm=" + n.Swarm, "member=" + strconv.Itoa(int(n.Member)), "gossip=" + strconv.Itoa(int(n.Gossip))}
}

// errForeign is returned for a response about another service.
var errForeign = errors.New("nearby: mDNS response for another service")

// parse decodes an mDNS response. It prefers the sender's address to the addresses in the records,
// because the sender's address is known to work.
func parse(data []byte, from netip.Addr) (Neighbour, error) {
	var m dns.Msg
	if err := m.Unpack(data); err != nil {
		return Neighbour{}, fmt.Errorf("nearby: parse an mDNS response: %w", err)
	}
	n := Neighbour{Host: from.Unmap().WithZone("")}
	if from.IsLinkLocalUnicast() && from.Is6() {
		n.Host = netip.Addr{}
	}
	for _, rr := range append(m.Answer, m.Extra...) {
		switch rr := rr.(type) {
		case *dns.SRV:
			if strings.HasSuffix(rr.Hdr.Name, "."+service+"."+domain) {
				n.Bulk = rr.Port
			}
		case *dns.TXT:
			if err := n.parseTXT(rr.Txt); err != nil {
				return Neighbour{}, err
			}
		case *dns.AAAA:
			if a, ok := netip.AddrFromSlice(rr.AAAA); ok && !n.Host.IsValid() && !a.IsLinkLocalUnicast() {
				n.Host = a
			}
		}
	}
	if n.Swarm == "" || n.Bulk == 0 || n.Gossip == 0 || !n.Host.IsValid() {
		return Neighbour{}, errForeign
	}
	return n, nil
}

// parseTXT decodes a TXT record. It ignores unknown keys, which later versions may add.
func (n *Neighbour) parseTXT(txt []string) error {
	for _, t := range txt {
		k, v, _ := strings.Cut(t, "=")
		if k == "swarm" {
			n.Swarm = v
			continue
		}
		number, err := strconv.ParseUint(v, 10, 16)
		switch {
		case k != "gossip" && k != "member":
		case err != nil:
			return errForeign
		case k == "gossip":
			n.Gossip = uint16(number)
		default:
			n.Member = member.Index(number)
		}
	}
	return nil
}

// A link is a network interface with one of its local addresses.
type link struct {
	iface *net.Interface
	at    netip.Addr
}

// links returns the multicast interfaces, with at most one IPv4 and one IPv6 address each.
func links() ([]link, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var out []link
	for _, i := range all {
		const want = net.FlagUp | net.FlagRunning | net.FlagMulticast
		if i.Flags&want != want || i.Flags&net.FlagLoopback != 0 {
			continue
		}
		list, err := i.Addrs()
		if err != nil {
			continue // the interface has disappeared
		}
		have := map[bool]bool{}
		for _, a := range list {
			p, err := netip.ParsePrefix(a.String())
			if err != nil || have[p.Addr().Is4()] || (p.Addr().Is6() && p.Addr().IsLinkLocalUnicast()) {
				continue
			}
			have[p.Addr().Is4()] = true
			out = append(out, link{&i, p.Addr()})
		}
	}
	return out, nil
}
