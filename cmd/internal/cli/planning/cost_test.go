package planning

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

func TestCostText(t *testing.T) {
	suggestion := func(x operator.Cost) string {
		var out bytes.Buffer
		suggestUSBDrive(&cli.Env{Out: &out}, &x, &manifest.Release{Component: "nav", Version: "2.0"})
		return out.String()
	}
	require.Equal(t, "none, the robots already have the contents of all files", formatDownload(&operator.Cost{}))
	require.Equal(t, "about 600 B (3 robots, up to 200 B each)", formatDownload(&operator.Cost{Robots: 3, Most: 200, Total: 600, Packed: true}))
	require.Empty(t, suggestion(operator.Cost{}))
	slow := operator.Cost{Robots: 40, Most: 50 << 20, Total: 2000 << 20, Rate: 25_000, Links: 1, Shared: true, Seconds: 92_400, StickSeconds: 4_900, Whole: true}
	require.Equal(t, "2.0 GiB before compression (40 robots, up to 50.0 MiB each); assumes full images, because this node does not have the previous release", formatDownload(&slow))
	require.Equal(t, "about 25h40m of airtime on one shared radio, at 24.4 KiB/s (measured earlier on 1 link)", formatTransferTime(&slow))
	require.Equal(t, `warning: a USB drive would be faster than the network: about 1h22m to copy nav-2.0.star to 40 robots
hint: to use a USB drive, run starling release export nav/2.0 -o nav-2.0.star here, and on each robot: starling release import nav-2.0.star
`, suggestion(slow))

	for want, x := range map[string]operator.Cost{
		"unknown, no link speed has been measured yet":                                                             {},
		"unknown, no link speed has been measured yet; at least 5s for this size at the rate limit of 200.0 KiB/s": {Limit: 200 << 10, MinSeconds: 5},

		"about 2s if all robots download at once, at 1.0 MiB/s (measured earlier on 2 links)":                                  {Rate: 1 << 20, Links: 2, Seconds: 2},
		"about 6s if all robots download at once, at 1.0 MiB/s (measured earlier on 2 links), limited to 200.0 KiB/s per node": {Rate: 1 << 20, Links: 2, Limit: 200 << 10, Seconds: 6},
	} {
		x.Robots, x.Most, x.Total, x.StickSeconds = 3, 1<<20, 3<<20, 400
		require.Equal(t, want, formatTransferTime(&x))
		require.Empty(t, suggestion(x))
	}
	require.Contains(t, suggestion(operator.Cost{Robots: 1, Limit: 4 << 10, MinSeconds: 3600, StickSeconds: 120}), "a USB drive would be faster")
}
