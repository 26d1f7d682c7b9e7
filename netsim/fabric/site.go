package fabric

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A Site is a local network with its own subnet. An uplink connects it to the backbone, which is
// the network of all hosts that are at no site. Traffic between two sites crosses both uplinks.
// Radios with a limited range reach only hosts at the same site.
type Site struct {
	// Name identifies the site. It must be unique and not empty.
	Name string
	// NAT puts the site behind a masquerading router. Its hosts can dial each other and all hosts
	// that are not behind NAT, but nothing outside can dial them. All such sites use the same
	// private subnet.
	NAT bool
	// Rate is the rate of each direction of the uplink, in bits per second. Zero means unlimited.
	Rate float64
	// RoundTrip is the time that the uplink adds to a round trip.
	RoundTrip time.Duration
	// MTU is the size of the largest IP packet on the uplink, in bytes. Zero means unlimited.
	MTU int
}

const (
	// maxRoutedSites limits the sites without NAT. Their subnets are 10.255.0.0/16, 10.254.0.0/16,
	// and so on.
	maxRoutedSites = 100
	// subnetBits is the prefix length of the backbone and of routed sites.
	subnetBits = 16
	// uplinkQueue is the size of the queue in each direction of an uplink, in bytes.
	uplinkQueue = 256 << 10
)

var (
	// privateSubnet is the subnet of every site behind NAT.
	privateSubnet = netip.MustParsePrefix("192.168.64.0/19")
	// routerSubnet holds the public addresses of NAT routers (RFC 2544).
	routerSubnet = netip.MustParsePrefix("198.18.0.0/15")
)

// A site is the state of a Site. A nil *site is the backbone.
type site struct {
	Site
	owner   *Host // set if the site is the private network of one host; see Host.MoveBehindNAT
	subnet  netip.Prefix
	last    netip.Addr           // the address that was assigned last
	leases  map[*Host]netip.Addr // a host that returns gets its previous address
	byIP    map[[4]byte]*Host    // Net.byIP, unless the addresses are private
	router  *router              // nil without NAT
	out, in server               // the directions of the uplink
	counts  portCounts           // traffic on the uplink
}

// AddSite adds a site without hosts. See Host.MoveToSite.
func (n *Net) AddSite(s Site) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case s.Name == "" || n.siteNamed(s.Name) != nil:
		return fmt.Errorf("fabric: invalid site name %q: must be unique and not empty", s.Name)
	case !(s.Rate >= 0) || math.IsInf(s.Rate, 0) || s.RoundTrip < 0 || s.MTU != 0 && s.MTU < minMTU:
		return fmt.Errorf("fabric: site %q: invalid uplink: rate %g, round trip %v, MTU %d", s.Name, s.Rate, s.RoundTrip, s.MTU)
	}
	_, err := n.addSite(s)
	return err
}

func (n *Net) addSite(spec Site) (*site, error) {
	s := &site{Site: spec, leases: map[*Host]netip.Addr{}, counts: portCounts{}}
	switch {
	case spec.NAT:
		r, err := n.addRouter()
		if err != nil {
			return nil, err
		}
		s.router, s.subnet, s.byIP = r, privateSubnet, map[[4]byte]*Host{}
	case n.routedSites == maxRoutedSites:
		return nil, fmt.Errorf("fabric: no subnet left for site %q", spec.Name)
	default:
		s.subnet, s.byIP = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(255 - n.routedSites)}), subnetBits), n.byIP
		n.routedSites++
	}
	s.last = s.subnet.Addr().Next() // the gateway
	n.sites = append(n.sites, s)
	return s, nil
}

// siteNamed returns the site that AddSite has added under a name, or nil.
func (n *Net) siteNamed(name string) *site {
	return lists.First(n.sites, func(s *site) bool { return s.Name == name && s.owner == nil })
}

// MoveToSite connects the host to the named site, or to the backbone if name is empty. The host gets
// an address there, with the same effects as Renumber. It has no effect if the host is already there.
func (h *Host) MoveToSite(name string) error {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	s := h.net.siteNamed(name)
	if s == nil && name != "" {
		return fmt.Errorf("fabric: unknown site %q", name)
	}
	return h.moveTo(s)
}

// MoveBehindNAT is like MoveToSite for a site with NAT that has no other host and an unlimited
// uplink. This models carrier NAT on a cellular network.
func (h *Host) MoveBehindNAT() error {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.ownSite == nil {
		s, err := h.net.addSite(Site{Name: h.name, NAT: true})
		if err != nil {
			return err
		}
		s.owner, h.ownSite = h, s
	}
	return h.moveTo(h.ownSite)
}

func (h *Host) moveTo(s *site) error {
	if s == h.site {
		return nil
	}
	ip := h.backboneIP
	if s != nil {
		var err error
		if ip, err = s.lease(h); err != nil {
			return err
		}
	}
	h.setAddress(s, ip)
	h.net.invalidatePaths()
	return nil
}

// lease returns the address of h at s, and assigns one if h has none.
func (s *site) lease(h *Host) ([4]byte, error) {
	if _, has := s.leases[h]; !has {
		if !s.subnet.Contains(s.last.Next()) {
			return [4]byte{}, fmt.Errorf("fabric: no address left for %q at site %q", h.name, s.Name)
		}
		s.last = s.last.Next()
		s.leases[h] = s.last
	}
	return s.leases[h].As4(), nil
}

// localHosts returns the table that holds the address of h.
func (h *Host) localHosts() map[[4]byte]*Host {
	if h.site != nil {
		return h.site.byIP
	}
	return h.net.byIP
}

// Prefix returns the host's current address with the length of its subnet.
func (h *Host) Prefix() netip.Prefix {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	bits := subnetBits
	if h.site != nil {
		bits = h.site.subnet.Bits()
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte(h.ip)), bits)
}

// BehindNAT reports whether the host is currently behind a NAT router.
func (h *Host) BehindNAT() bool {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.site != nil && h.site.NAT
}

// SameSite reports whether both hosts are at the same site, or both on the backbone. Multicast would
// reach only such hosts.
func (h *Host) SameSite(other *Host) bool {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.site == other.site
}

// A crossing is the passage of a path through an uplink.
type crossing struct {
	*site
	outward bool
}

// crossings returns the uplinks on the hop from a to b, in order.
func crossings(a, b *Host) (list []crossing) {
	if a.site == b.site {
		return nil
	}
	if a.site != nil {
		list = append(list, crossing{a.site, true})
	}
	if b.site != nil {
		list = append(list, crossing{b.site, false})
	}
	return list
}

// addUplinkDelays adds the latency and the MTU of the uplinks on the hop from a to b.
func (p *path) addUplinkDelays(a, b *Host) {
	for _, c := range crossings(a, b) {
		if p.latency += c.RoundTrip / 2; c.MTU > 0 {
			p.mtu = min(p.mtu, c.MTU)
		}
	}
}

// addUplinkSteps adds the servers of the uplinks on the hop from a to b. Their cost per byte is
// multiplied by the factor slow.
func (p *path) addUplinkSteps(a, b *Host, slow float64) {
	for _, c := range crossings(a, b) {
		if p.crossings = append(p.crossings, c); c.Rate == 0 {
			continue
		}
		direction, cost := &c.in, costOf(c.Rate/slow, 0)
		if c.outward {
			direction = &c.out
		}
		p.step(step{server: direction, cost: cost, limit: cost.work(0, uplinkQueue)})
	}
}

// UplinkDown is a Fault that blocks all traffic into and out of a site.
type UplinkDown struct{ Site string }

func (f UplinkDown) String() string               { return "uplink down " + f.Site }
func (UplinkDown) cuts() bool                     { return true }
func (UplinkDown) affect(p *path, _ *activeFault) { p.refuse(Blocked) }

func (f UplinkDown) check() error {
	if f.Site == "" {
		return errors.New("fabric: the backbone has no uplink: name a site")
	}
	return nil
}

func (f UplinkDown) cover(n *Net) (func(from, to int) bool, error) {
	s := n.siteNamed(f.Site)
	if s == nil {
		return nil, fmt.Errorf("fabric: unknown site %q", f.Site)
	}
	return func(from, to int) bool { return (n.hosts[from].site == s) != (n.hosts[to].site == s) }, nil
}
