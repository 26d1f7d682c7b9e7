package netif

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKindOf(t *testing.T) {
	for _, c := range []struct {
		name   string
		flags  net.Flags
		device string
		want   Kind
	}{
		{"enp3s0", net.FlagBroadcast, "ethernet", Wired},
		{"eth0.7", net.FlagBroadcast, "vlan", Wired},
		{"radio0", net.FlagBroadcast, "wlan", Wireless},
		{"bat0", net.FlagBroadcast, "batadv", Wireless},
		{"wlan0", net.FlagBroadcast, "", Wireless},
		{"modem0", net.FlagPointToPoint, "wwan", Cellular},
		{"wg0", net.FlagPointToPoint, "wireguard", Tunnel},
		{"tailscale0", net.FlagPointToPoint, "ethernet", Tunnel},
		{"utun3", net.FlagPointToPoint, "", Tunnel},
		{"ztabcdef12", net.FlagBroadcast, "ethernet", Tunnel},
		{"br0", net.FlagBroadcast, "bridge", ""},
		{"veth12ab", net.FlagBroadcast, "ethernet", ""},
		{"en0", net.FlagBroadcast, "", ""},
	} {
		require.Equal(t, c.want, kindOf(c.name, c.flags, c.device), c.name)
	}
}
