// Package netif lists the addresses at which other machines can reach this one, and reports changes
// to them. Addresses change when a DHCP lease ends, a cable is unplugged, or an interface comes up
// after the daemon.
package netif

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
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
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	last, _ := Addresses() // after an error, the first successful listing counts as a change
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now, err := Addresses()
		if err == nil && !slices.Equal(now, last) {
			last = now
			changed()
		}
	}
}
