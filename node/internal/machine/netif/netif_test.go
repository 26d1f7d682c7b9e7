package netif

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOrder(t *testing.T) {
	at := func(ip, iface string) Address { return Address{IP: netip.MustParseAddr(ip), Interface: iface} }
	for name, c := range map[string]struct {
		gateways []string
		list     []Address
		first    string
	}{
		"the gateway's card":            {[]string{"wlan0"}, []Address{at("192.168.0.1", "eth0"), at("10.0.0.7", "wlan0")}, "10.0.0.7"},
		"no gateway: not a container's": {nil, []Address{at("172.17.0.1", "docker0"), at("10.0.0.7", "wlan0")}, "10.0.0.7"},
		"the preferred route":           {[]string{"wlan0", "wwan0"}, []Address{at("100.64.0.9", "wwan0"), at("10.0.0.7", "wlan0")}, "10.0.0.7"},
		"IPv4 before IPv6":              {nil, []Address{at("fd00::7", "eth0"), at("10.0.0.7", "eth0")}, "10.0.0.7"},
		"not a Jetson's USB bridge":     {[]string{"l4tbr0"}, []Address{at("192.168.55.1", "l4tbr0"), at("10.0.0.7", "wlan0")}, "10.0.0.7"},
		"IPv6 only":                     {nil, []Address{at("fd00::7", "eth0"), at("172.17.0.1", "docker0")}, "fd00::7"},
		"a lease before none":           {nil, []Address{at("169.254.3.4", "eth0"), at("10.0.0.7", "eth1")}, "10.0.0.7"},
		"nothing but its own":           {nil, []Address{at("169.254.3.4", "eth0")}, "169.254.3.4"},
	} {
		t.Run(name, func(t *testing.T) {
			sortByReachability(c.list, c.gateways)
			require.Equal(t, c.first, c.list[0].IP.String())
		})
	}
}

func TestUsable(t *testing.T) {
	for _, no := range []string{"127.0.0.1", "::1", "0.0.0.0", "224.0.0.1", "fe80::1"} {
		require.False(t, usable(netip.MustParseAddr(no)), no)
	}
	for _, yes := range []string{"10.0.0.1", "169.254.1.1", "fd00::1", "2001:db8::1"} {
		require.True(t, usable(netip.MustParseAddr(yes)), yes)
	}
}
