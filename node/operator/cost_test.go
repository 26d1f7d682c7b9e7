package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

func TestEstimateCost(t *testing.T) {
	seen := []node.LinkRate{{Member: "r01", Up: 100_000}, {Member: "r02", Up: 300_000, Down: 50_000}, {Member: "r03", Up: 200_000}, {Member: "r04", Down: 140}}
	lan, mesh := node.Transfer{Profile: "lan", Measured: seen}, node.Transfer{Profile: "mesh", Measured: seen}
	three := []int64{1e6, 1e6, 0, 1e6}
	for name, tt := range map[string]struct {
		lacks []int64
		t     node.Transfer
		by    rollout.Transfer
		want  Cost
	}{
		"nothing to send": {lacks: []int64{0, 0}, t: lan, want: Cost{Rate: 200_000, Links: 3}},
		"no measurement, no estimate": {lacks: three, t: node.Transfer{Profile: "lan"},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, StickSeconds: 360}},
		"no measurement on a shared radio": {lacks: three, t: node.Transfer{Profile: "narrow"},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Shared: true, StickSeconds: 360}},
		"the plan's limit alone is a lower bound": {lacks: three, by: rollout.Transfer{UpBytesPerSec: 20_000, DownBytesPerSec: 10_000},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, PlanLimit: 10_000, Limit: 10_000, MinSeconds: 100, StickSeconds: 360}},
		"this machine's limit alone is a lower bound": {lacks: three, t: node.Transfer{MaxUp: 10_000},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Limit: 10_000, MinSeconds: 100, StickSeconds: 360}},
		"the open plan's limit does not count": {lacks: three, t: node.Transfer{MaxUp: 10_000, Plan: &node.PlanTransfer{MaxUp: 10_000}},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, StickSeconds: 360}},
		"separate links: robots forward the image": {lacks: three, t: lan,
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, Seconds: 6, StickSeconds: 360}},
		"a shared radio carries every copy": {lacks: three, t: mesh,
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, Shared: true, Seconds: 17, StickSeconds: 360}},
		"of two links the slower, by its upload rate": {lacks: three, t: node.Transfer{Measured: []node.LinkRate{{Up: 9e6}, {Up: 100_000, Down: 9e6}}},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 100_000, Links: 2, Seconds: 12, StickSeconds: 360}},
		"a limit below the measured rate": {lacks: three, t: mesh, by: rollout.Transfer{UpBytesPerSec: 10_000},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, Shared: true, PlanLimit: 10_000, Limit: 10_000, Seconds: 111, MinSeconds: 100, StickSeconds: 360}},
		"a limit above the measured rate": {lacks: three, t: lan, by: rollout.Transfer{UpBytesPerSec: 500_000},
			want: Cost{Robots: 3, Most: 1e6, Total: 3e6, Rate: 200_000, Links: 3, PlanLimit: 500_000, Limit: 500_000, Seconds: 6, MinSeconds: 2, StickSeconds: 360}},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, tt.want, estimateCost(tt.lacks, &tt.t, tt.by)) })
	}
}
