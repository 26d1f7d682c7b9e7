package discovery

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChooseAddress(t *testing.T) {
	addrs := func(texts ...string) (out []netip.Addr) {
		for _, s := range texts {
			out = append(out, netip.MustParseAddr(s))
		}
		return out
	}
	const eth, wlan, lo = "192.168.1.5", "10.0.0.7", "127.0.0.1"
	type counts map[string]int
	for name, c := range map[string]struct {
		old          string
		own          []netip.Addr
		seen, routed counts
		want         string
	}{
		"no network":                             {want: ""},
		"the first start of all":                 {own: addrs(eth, wlan), want: eth},
		"the way to a known member":              {own: addrs(eth, wlan), routed: counts{wlan: 1}, want: wlan},
		"where members are connected":            {own: addrs(eth, wlan), routed: counts{eth: 9}, seen: counts{wlan: 1}, want: wlan},
		"stays where members are":                {old: eth, own: addrs(wlan, eth), seen: counts{wlan: 5, eth: 1}, want: eth},
		"stays while nothing speaks for another": {old: eth, own: addrs(wlan, eth), want: eth},
		"another card comes up later":            {old: eth, own: addrs(eth, wlan), routed: counts{wlan: 3}, want: wlan},
		"the lease is another one":               {old: eth, own: addrs("192.168.1.99"), routed: counts{"192.168.1.99": 3}, want: "192.168.1.99"},
		"a cable is pulled":                      {old: eth, own: addrs(wlan), seen: counts{eth: 4}, want: wlan},
		"members on this machine alone":          {own: addrs(eth), routed: counts{lo: 2}, want: lo},
		"IPv6 only":                              {own: addrs("fd00::7"), want: "fd00::7"},
	} {
		t.Run(name, func(t *testing.T) {
			of := func(c counts) map[netip.Addr]int {
				out := map[netip.Addr]int{}
				for k, v := range c {
					out[netip.MustParseAddr(k)] = v
				}
				return out
			}
			old, _ := netip.ParseAddr(c.old)
			got := chooseAddress(old, c.own, of(c.seen), of(c.routed))
			if c.want == "" {
				require.False(t, got.IsValid())
				return
			}
			require.Equal(t, c.want, got.String())
		})
	}
}
