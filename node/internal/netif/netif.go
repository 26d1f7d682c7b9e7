// Package netif tells at which addresses others may reach this machine, and when those
// change: a lease ends, a cable is pulled, a card comes up long after the daemon.
package netif

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// An Address is one of this machine's.
type Address struct {
	IP        netip.Addr // without a zone
	Interface string
}

// Addresses lists those at which others may reach this machine, the likeliest first: no
// loopback, no IPv6 address that needs a zone, none of an interface without a link. A
// machine without any gets an empty list.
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
			continue // it has gone meanwhile
		}
		for _, a := range list {
			if p, err := netip.ParsePrefix(a.String()); err == nil && usable(p.Addr().Unmap()) {
				out = append(out, Address{p.Addr().Unmap().WithZone(""), i.Name})
			}
		}
	}
	order(out, gateways())
	return out, nil
}

func usable(a netip.Addr) bool {
	return a.IsValid() && !a.IsUnspecified() && !a.IsLoopback() && !a.IsMulticast() && !(a.Is6() && a.IsLinkLocalUnicast())
}

// order puts first what others will rather reach: an interface that leads to a gateway,
// a real one before those of containers and virtual machines, a lease before an address
// that the machine gave itself, IPv4 before IPv6.
func order(list []Address, gateways []string) {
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
		if inner(a.Interface) {
			r += 8
		}
		return r
	}
	slices.SortStableFunc(list, func(a, b Address) int { return rank(a) - rank(b) })
}

// inner reports whether an interface, by its usual name, leads only to containers or
// virtual machines on this computer.
func inner(name string) bool {
	return slices.ContainsFunc([]string{"docker", "br-", "veth", "virbr", "vnet", "lxc", "lxdbr", "podman", "cni", "flannel", "cali"}, func(p string) bool {
		return strings.HasPrefix(name, p)
	})
}

// pollEvery is how often addresses are compared where the system does not tell of changes.
const pollEvery = 5 * time.Second

// poll calls changed whenever Addresses says something else, until ctx ends.
func poll(ctx context.Context, changed func()) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	last, _ := Addresses() // what cannot be listed now is a change when it can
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
