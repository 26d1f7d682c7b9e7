package discovery

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSelector(t *testing.T) {
	usb, eth, wlan := netip.MustParseAddr("192.168.55.1"), netip.MustParseAddr("10.1.0.7"), netip.MustParseAddr("10.2.0.7")
	lo, all := netip.MustParseAddr(loopbackHost), []netip.Addr{usb, eth, wlan}
	type counts = map[netip.Addr]int
	type step struct {
		evidence
		want netip.Addr
	}
	// The steps are a minute apart, and the hold time is two minutes.
	for name, steps := range map[string][]step{
		"a connection corrects the default route": {
			{evidence{own: all, routed: counts{usb: 4}}, usb},
			{evidence{own: all, routed: counts{usb: 4}, alive: counts{usb: 3}, connected: counts{wlan: 1}}, wlan},
		},
		"the shared network comes up late": {
			{evidence{own: all[:1], routed: counts{usb: 4}}, usb},
			{evidence{own: all, routed: counts{usb: 1, wlan: 3}}, wlan},
		},
		"routes do not replace a confirmed address": {
			{evidence{own: all, connected: counts{wlan: 1}}, wlan},
			{evidence{own: all, routed: counts{usb: 4}}, wlan},
		},
		"the address is lost": {
			{evidence{own: all, connected: counts{wlan: 1}}, wlan},
			{evidence{}, wlan},
			{evidence{own: all[:2], connected: counts{wlan: 1}, routed: counts{eth: 1}}, eth},
		},
		"the members have left for another network": {
			{evidence{own: all, connected: counts{eth: 3}}, eth},
			{evidence{own: all, connected: counts{wlan: 1}}, wlan},
		},
		"connections alternate between two working networks": {
			{evidence{own: all, connected: counts{eth: 1}}, eth},
			{evidence{own: all, connected: counts{wlan: 1}, alive: counts{eth: 3, wlan: 4}}, eth},
			{evidence{own: all, connected: counts{wlan: 2}, alive: counts{eth: 3, wlan: 4}}, eth},
			{evidence{own: all, connected: counts{wlan: 1}, alive: counts{eth: 3, wlan: 4}}, eth},
		},
		"a brief majority does not count": {
			{evidence{own: all, connected: counts{eth: 1}}, eth},
			{evidence{own: all, connected: counts{eth: 1, wlan: 4}}, eth},
			{evidence{own: all, connected: counts{eth: 1, wlan: 1}}, eth},
			{evidence{own: all, connected: counts{eth: 1, wlan: 4}}, eth},
		},
		"the robot has joined over the laptop's USB cable": {
			{evidence{own: all, connected: counts{usb: 1}}, usb},
			{evidence{own: all, connected: counts{usb: 1, wlan: 4}}, usb},
			{evidence{own: all, connected: counts{usb: 1, wlan: 4}}, usb},
			{evidence{own: all, connected: counts{usb: 1, wlan: 4}}, wlan},
		},
		"the first member is on the same machine": {
			{evidence{own: all, connected: counts{lo: 2}}, lo},
			{evidence{own: all, connected: counts{lo: 2, wlan: 1}}, wlan},
			{evidence{own: all, connected: counts{lo: 2}}, wlan},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var s selector
			for i, step := range steps {
				require.Equal(t, step.want, s.observe(time.Unix(int64(60*i), 0), 2*time.Minute, &step.evidence), "step %d", i)
			}
		})
	}
}
