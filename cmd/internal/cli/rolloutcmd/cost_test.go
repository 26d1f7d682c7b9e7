package rolloutcmd

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

func TestWhatIsSaidOfTheCost(t *testing.T) {
	say := func(x operator.Cost) string {
		var out bytes.Buffer
		printCost(&cli.Env{Out: &out}, &x, "nav-2.0.star")
		return out.String()
	}
	require.Equal(t, "nothing is to be sent: the robots have it\n", say(operator.Cost{}))
	require.Equal(t, `to send: 2.0 GiB, before it is compressed and packed: 40 robots lack up to 50.0 MiB each (what they run is not known here, so all of it counts)
transfer time: about 25h40m of airtime on one shared radio, at 24.4 KiB/s (measured earlier on 1 link)
! a USB stick is faster: about 1h21m40s for a person who goes to 40 robots with nav-2.0.star
→ on each robot: starling release import nav-2.0.star; then it copies from there what it would fetch
`, say(operator.Cost{Robots: 40, Most: 50 << 20, Total: 2000 << 20, Rate: 25_000, Links: 1, Shared: true, Seconds: 92_400, StickSeconds: 4_900, Whole: true}))

	const size = "to send: 3.0 MiB, before it is compressed and packed: 3 robots lack up to 1.0 MiB each\n"
	for want, x := range map[string]operator.Cost{
		"unknown, no link speed has been measured yet":                                                             {},
		"unknown, no link speed has been measured yet; at least 5s for this size at the rate limit of 200.0 KiB/s": {Limit: 200 << 10, MinSeconds: 5},

		"about 2s if all robots download at once, at 1.0 MiB/s (measured earlier on 2 links)":                                     {Rate: 1 << 20, Links: 2, Seconds: 2},
		"about 6s if all robots download at once, at 1.0 MiB/s (measured earlier on 2 links), limited to 200.0 KiB/s per machine": {Rate: 1 << 20, Links: 2, Limit: 200 << 10, Seconds: 6},
	} {
		x.Robots, x.Most, x.Total, x.StickSeconds = 3, 1<<20, 3<<20, 400
		require.Equal(t, size+"transfer time: "+want+"\n", say(x))
	}
	require.Contains(t, say(operator.Cost{Robots: 1, Limit: 4 << 10, MinSeconds: 3600, StickSeconds: 120}), "a USB stick is faster")
}
