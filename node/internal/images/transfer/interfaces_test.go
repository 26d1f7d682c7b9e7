package transfer

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// Images use only the allowed interfaces, which are identified by the local address.
func TestInterfaceFilterMatchesLocalAddresses(t *testing.T) {
	w := &interfaceFilter{[]string{"wlan0", "mesh0"}, func(name string) ([]netip.Addr, error) {
		if name == "wlan0" {
			return []netip.Addr{netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("fe80::1")}, nil
		}
		return nil, errors.New("no such interface")
	}}
	at := func(host string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(host), Port: 7947} }
	require.NoError(t, w.allow(at("10.0.0.3")))
	require.NoError(t, w.allow(&net.TCPAddr{IP: net.ParseIP("fe80::1"), Port: 7947, Zone: "wlan0"}))
	err := w.allow(at("192.168.1.3"))
	require.ErrorIs(t, err, errInterface)
	require.ErrorContains(t, err, "192.168.1.3 is not an address of wlan0 or mesh0")
	require.ErrorContains(t, err, "mesh0: no such interface")
	require.NoError(t, newInterfaceFilter(nil).allow(at("192.168.1.3")))

	lo, err := interfaceAddrs("lo")
	if err != nil {
		t.Skip("no interface lo here")
	}
	require.Contains(t, lo, netip.MustParseAddr("127.0.0.1"))
}
