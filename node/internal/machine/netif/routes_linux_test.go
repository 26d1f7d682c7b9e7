package netif

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDefaultRoutesAreSortedByMetric(t *testing.T) {
	const table = `Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
wwan0 00000000 01004064 0003 0 0 700 00000000 0 0 0
wlan0 00000000 0100000A 0003 0 0 90 00000000 0 0 0
wlan0 00000000 0200000A 0003 0 0 900 00000000 0 0 0
eth0 0000A8C0 00000000 0001 0 0 0 00FFFFFF 0 0 0
`
	require.Equal(t, []string{"wlan0", "wwan0"}, defaultRoutes(table, 1, 0, 6, 10))
}
