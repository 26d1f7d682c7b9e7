// Package netif lists the addresses at which other machines can reach this one, and reports changes
// to them. Addresses change when a DHCP lease ends, a cable is unplugged, or an interface comes up
// after the daemon.
package netif

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
)

// An Address is a local IP address and its interface.
type Address struct {
	IP        netip.Addr // without a zone
	Bits      int        // the length of the subnet's prefix
	Interface string
	MTU       int
	flags     net.Flags
}

// Kind returns the kind of the address's interface.
func (a Address) Kind() Kind { return kindOf(a.Interface, a.flags, deviceType(a.Interface)) }

// Addresses returns the addresses at which other machines may reach this machine. The address most
// likely to be reachable comes first. Loopback addresses, link-local IPv6 addresses and interfaces
// without a carrier are excluded. The list may be empty.
func Addresses() ([]Address, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var out []Address
	for _, i := range all {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagRunning == 0 || i.Flags&net.FlagLoopback != 0 {
			continue
		}
		list, err := i.Addrs()
		if err != nil {
			continue // the interface has disappeared
		}
		for _, a := range list {
			if p, err := netip.ParsePrefix(a.String()); err == nil && usable(p.Addr().Unmap()) {
				out = append(out, Address{IP: p.Addr().Unmap().WithZone(""), Bits: p.Bits(), Interface: i.Name, MTU: i.MTU, flags: i.Flags})
			}
		}
	}
	sortByReachability(out, gateways())
	return out, nil
}

func usable(a netip.Addr) bool {
	return a.IsValid() && !a.IsUnspecified() && !a.IsLoopback() && !a.IsMulticast() && !(a.Is6() && a.IsLinkLocalUnicast())
}

// sortByReachability sorts addresses so that those most likely to be reachable come first. Physical
// interfaces come before the interfaces of containers and virtual machines. Ties are broken by
// preferring interfaces with a default route, then assigned addresses over link-local addresses,
// then IPv4 over IPv6, and then the preferred default route.
func sortByReachability(list []Address, gateways []string) {
	rank := func(a Address) int {
		r := 0
		if a.IP.Is6() {
			r++
		}
		if a.IP.IsLinkLocalUnicast() {
			r += 2
		}
		if !slices.Contains(gateways, a.Interface) {
			r += 4
		}
		if isVirtual(a.Interface) {
			r += 8
		}
		return r
	}
	slices.SortStableFunc(list, func(a, b Address) int {
		return cmp.Or(rank(a)-rank(b), slices.Index(gateways, a.Interface)-slices.Index(gateways, b.Interface))
	})
}

// isVirtual reports whether an interface's name suggests that it connects only local containers or
// virtual machines. The USB bridge of a Jetson (l4tbr0) counts too: it has the same address on
// every board, and a default route.
func isVirtual(name string) bool {
	return hasPrefix(name, "docker", "br-", "veth", "virbr", "vnet", "lxc", "lxdbr", "podman", "cni", "flannel", "cali", "l4tbr")
}

// pollEvery is the polling interval on systems without change notifications.
const pollEvery = 5 * time.Second

// poll calls the callback whenever the result of Addresses changes, until ctx ends.
func poll(ctx context.Context, changed func()) {
	last, _ := Addresses() // after an error, the first successful listing counts as a change
	for range async.Ticks(ctx, pollEvery) {
		now, err := Addresses()
		if err == nil && !slices.Equal(now, last) {
			last = now
			changed()
		}
	}
}

// A Kind is the type of link behind a network interface. The zero value means unknown.
type Kind string

// The kinds of interfaces.
const (
	Wired    Kind = "wired"
	Wireless Kind = "wireless"
	Tunnel   Kind = "tunnel"
	Cellular Kind = "cellular"
)

// kindOf classifies an interface. device is the kernel's device type (DEVTYPE in sysfs), "ethernet"
// for a Linux interface without one, or "" if the system does not report it.
func kindOf(name string, flags net.Flags, device string) Kind {
	switch {
	case device == "wlan" || device == "batadv" || hasPrefix(name, "wl"):
		return Wireless
	case device == "wwan" || device == "ppp" || hasPrefix(name, "ww", "rmnet"): // before tunnels: modems are point-to-point too
		return Cellular
	case device == "wireguard" || flags&net.FlagPointToPoint != 0 || hasPrefix(name, "zt"): // ZeroTier emulates Ethernet
		return Tunnel
	case device == "" || device == "bridge" || isVirtual(name): // a bridge may include a radio
		return ""
	}
	return Wired
}

func hasPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

const (
	maxHosts     = 4
	maxHostBytes = 253 // RFC 1035, 2.3.4
)

// hostName matches a DNS name whose last label is not a number.
var hostName = regexp.MustCompile(`^([A-Za-z0-9_-]{1,63}\.)*[A-Za-z][A-Za-z0-9_-]{0,62}\.?$`)

// CheckHosts checks a list of further addresses of a machine: DNS names or IP addresses without ports.
func CheckHosts(hosts []string) error {
	if len(hosts) > maxHosts {
		return fmt.Errorf("%d addresses: expected at most %d", len(hosts), maxHosts)
	}
	for _, h := range hosts {
		ip, err := netip.ParseAddr(h)
		if err == nil && ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast() || len(h) <= maxHostBytes && hostName.MatchString(h) {
			continue
		}
		if _, port, split := net.SplitHostPort(h); split == nil && port != "" && port[0] != '/' {
			return fmt.Errorf("%.80q: remove the port; other members use the ports on which this node listens", h)
		}
		return fmt.Errorf("%.80q: expected a DNS name or an IP address, such as base.example.org", h)
	}
	return nil
}
