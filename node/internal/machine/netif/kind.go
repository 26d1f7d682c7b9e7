package netif

import (
	"net"
	"slices"
	"strings"
)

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
