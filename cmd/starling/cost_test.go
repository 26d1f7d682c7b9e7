package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

func TestWhatARolloutCosts(t *testing.T) {
	seen := []node.LinkRate{{Member: "r01", Up: 100_000}, {Member: "r02", Up: 300_000, Down: 50_000}, {Member: "r03", Up: 200_000}, {Member: "r04", Down: 140}}
	lan, mesh := node.Transfer{Profile: "lan", Measured: seen}, node.Transfer{Profile: "mesh", Measured: seen}
	three := []int64{1e6, 1e6, 0, 1e6}
	for name, tt := range map[string]struct {
		lacks []int64
		t     node.Transfer
		by    rollout.Transfer
		want  cost
	}{
		"nothing to send": {lacks: []int64{0, 0}, t: lan, want: cost{Rate: 200_000, Links: 3}},
		"no measurement, no estimate": {lacks: three, t: node.Transfer{Profile: "lan"},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, StickSeconds: 360}},
		"no measurement on a shared radio": {lacks: three, t: node.Transfer{Profile: "narrow"},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Shared: true, StickSeconds: 360}},
		"the plan's limit alone is a lower bound": {lacks: three, by: rollout.Transfer{UpBytesPerSec: 20_000, DownBytesPerSec: 10_000},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, PlanLimit: 10_000, Limit: 10_000, MinSeconds: 100, StickSeconds: 360}},
		"this machine's limit alone is a lower bound": {lacks: three, t: node.Transfer{MaxUp: 10_000},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Limit: 10_000, MinSeconds: 100, StickSeconds: 360}},
		"the open plan's limit does not count": {lacks: three, t: node.Transfer{MaxUp: 10_000, Plan: &node.PlanTransfer{MaxUp: 10_000}},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, StickSeconds: 360}},
		"separate links: robots forward the image": {lacks: three, t: lan,
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, Seconds: 6, StickSeconds: 360}},
		"a shared radio carries every copy": {lacks: three, t: mesh,
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, Shared: true, Seconds: 17, StickSeconds: 360}},
		"of two links the slower, by its upload rate": {lacks: three, t: node.Transfer{Measured: []node.LinkRate{{Up: 9e6}, {Up: 100_000, Down: 9e6}}},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 100_000, Links: 2, Seconds: 12, StickSeconds: 360}},
		"a limit below the measured rate": {lacks: three, t: mesh, by: rollout.Transfer{UpBytesPerSec: 10_000},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, Shared: true, PlanLimit: 10_000, Limit: 10_000, Seconds: 111, MinSeconds: 100, StickSeconds: 360}},
		"a limit above the measured rate": {lacks: three, t: lan, by: rollout.Transfer{UpBytesPerSec: 500_000},
			want: cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, PlanLimit: 500_000, Limit: 500_000, Seconds: 6, MinSeconds: 2, StickSeconds: 360}},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, tt.want, estimate(tt.lacks, &tt.t, tt.by)) })
	}
}

func TestWhatIsSaidOfTheCost(t *testing.T) {
	say := func(x cost) string {
		var out bytes.Buffer
		(&cli{out: &out}).sayCost(&x, "nav-2.0.star")
		return out.String()
	}
	require.Equal(t, "nothing is to be sent: the robots have it\n", say(cost{}))
	require.Equal(t, `to send: 2.0 GiB, before it is compressed and packed: 40 robots lack up to 50.0 MiB each (what they run is not known here, so all of it counts)
transfer time: about 25h40m of airtime on one shared radio, at 24.4 KiB/s (measured earlier on 1 link)
! a USB stick is faster: about 1h21m40s for a person who goes to 40 robots with nav-2.0.star
→ on each robot: starling release import nav-2.0.star; then it copies from there what it would fetch
`, say(cost{Robots: 40, Most: 50 << 20, Total: 2000 << 20, Rate: 25_000, Links: 1, Shared: true, Seconds: 92_400, StickSeconds: 4_900, Whole: true}))

	const size = "to send: 3.0 MiB, before it is compressed and packed: 3 robots lack up to 1.0 MiB each\n"
	for want, x := range map[string]cost{
		"unknown, no link speed has been measured yet":                                                             {},
		"unknown, no link speed has been measured yet; at least 5s for this size at the rate limit of 200.0 KiB/s": {Limit: 200 << 10, MinSeconds: 5},

		"about 2s if all robots download at once, at 1.0 MiB/s (measured earlier on 2 links)":                                     {Rate: 1 << 20, Links: 2, Seconds: 2},
		"about 6s if all robots download at once, at 1.0 MiB/s (measured earlier on 2 links), limited to 200.0 KiB/s per machine": {Rate: 1 << 20, Links: 2, Limit: 200 << 10, Seconds: 6},
	} {
		x.Robots, x.Most, x.Total, x.StickSeconds = 3, 1<<20, 3<<20, 400
		require.Equal(t, size+"transfer time: "+want+"\n", say(x))
	}
	require.Contains(t, say(cost{Robots: 1, Limit: 4 << 10, MinSeconds: 3600, StickSeconds: 120}), "a USB stick is faster")
}
