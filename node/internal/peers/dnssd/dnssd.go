// Package dnssd discovers members of a swarm on the local network with multicast DNS service
// discovery (RFC 6762, RFC 6763). "avahi-browse -r _starling._tcp" lists them too.
//
// The results are only hints. Any host can respond, so a member must still authenticate with its
// key.
package dnssd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/mdns"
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

// Advertise advertises this member on the local networks until ctx ends. The name must be unique on
// those networks. A value on the channel changed signals that the network interfaces may have
// changed.
func Advertise(ctx context.Context, name string, n Neighbour, changed <-chan struct{}, log *slog.Logger) {
	for ctx.Err() == nil {
		servers, err := serve(name, n)
		if err != nil {
			log.Info("cannot advertise this machine on the local network; other machines need its address", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
		for _, s := range servers {
			_ = s.Shutdown() // always returns nil
		}
	}
}

// serve starts an mDNS responder on each interface.
func serve(name string, n Neighbour) ([]*mdns.Server, error) {
	all, err := links()
	if err != nil {
		return nil, err
	}
	ips := map[string][]net.IP{}
	by := map[string]*net.Interface{}
	for _, l := range all {
		ips[l.iface.Name] = append(ips[l.iface.Name], l.at.AsSlice())
		by[l.iface.Name] = l.iface
	}
	var out []*mdns.Server
	var errs []error
	for iface, i := range by {
		zone, err := newZone(name, n, ips[iface])
		if err == nil {
			var s *mdns.Server
			if s, err = mdns.NewServer(&mdns.Config{Zone: zone, Iface: i, Logger: log.New(io.Discard, "", 0)}); err == nil {
				out = append(out, s)
				continue
			}
		}
		errs = append(errs, fmt.Errorf("nearby: start the mDNS responder on %s: %w", iface, err))
	}
	return out, errors.Join(errs...)
}

// maxLabelBytes is the longest DNS label (RFC 1035, 2.3.4).
const maxLabelBytes = 63

// newZone returns a member's DNS records. The DNS-SD instance name must be a single label (RFC
// 6763, 4.3). Dots in the name are therefore escaped, and a long name is shortened and ends in a
// hash. Find ignores the instance name.
func newZone(name string, n Neighbour, ips []net.IP) (*mdns.MDNSService, error) {
	label := name
	if len(label) > maxLabelBytes {
		sum := sha256.Sum256([]byte(name))
		suffix := fmt.Sprintf("-%x", sum[:4])
		label = label[:maxLabelBytes-len(suffix)] + suffix
	}
	label = strings.ReplaceAll(label, ".", `\.`)
	return mdns.NewMDNSService(label, service, domain, name+"."+domain, int(n.Bulk), ips, n.txtRecord())
}

const (
	// firstResponseTimeout limits the wait for the first response. extraResponseWait is how long to
	// wait for more after it, because members on a busy radio respond slowly.
	firstResponseTimeout = 2 * time.Second
	extraResponseWait    = 500 * time.Millisecond
	// maxFound limits the results per link, because any host can respond.
	maxFound = 64
)

// Find queries every local network for members of the swarm and returns those that respond in time.
// Each query is sent from that network's local address, so no default route is needed.
func Find(ctx context.Context, swarm string) ([]Neighbour, error) {
	all, err := links()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, firstResponseTimeout)
	defer cancel()
	found, errs := make([][]Neighbour, len(all)), make([]error, len(all))
	var queries sync.WaitGroup // a failure on one network must not discard the other results
	for i, l := range all {
		queries.Go(func() { found[i], errs[i] = l.query(ctx, swarm) })
	}
	queries.Wait()
	out := slices.Concat(found...)
	if len(out) > 0 {
		return out, nil
	}
	return nil, errors.Join(errs...)
}

// query sends one mDNS query from an ephemeral port, so that the responses arrive by unicast.
func (l link) query(ctx context.Context, swarm string) ([]Neighbour, error) {
	question := new(dns.Msg)
	question.SetQuestion(service+"."+domain, dns.TypePTR)
	question.RecursionDesired = false
	data, err := question.Pack()
	if err != nil {
		return nil, err
	}
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.at, 0)))
	if err != nil {
		return nil, fmt.Errorf("nearby: send an mDNS query on %s: %w", l.iface.Name, err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) })()
	to := net.UDPAddrFromAddrPort(netip.AddrPortFrom(groups[l.at.Is4()], port))
	if l.at.Is6() {
		to.Zone = l.iface.Name
	}
	if _, err := c.WriteToUDP(data, to); err != nil {
		return nil, fmt.Errorf("nearby: send an mDNS query on %s: %w", l.iface.Name, err)
	}
	var out []Neighbour
	for buf := make([]byte, 9000); len(out) < maxFound; { // RFC 6762 §17
		size, from, err := c.ReadFromUDPAddrPort(buf)
		if err != nil {
			break // the deadline has passed
		}
		n, err := parse(buf[:size], from.Addr())
		if err != nil || n.Swarm != swarm || slices.Contains(out, n) {
			continue
		}
		if out = append(out, n); len(out) == 1 {
			cancel := time.AfterFunc(extraResponseWait, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) }).Stop
			defer cancel()
		}
	}
	return out, nil
}
