package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func TestAWatchInAPipeFollowsATransfer(t *testing.T) {
	r := &node.RolloutView{Component: "app", Release: node.ReleaseName{Version: "1.1"}}
	const away, done = -1, 1000
	var lines transferLines
	for _, step := range []struct {
		second   int64
		permille []int
		says     string
	}{
		{0, []int{0, 0, 0}, ""},
		{3, []int{90, 50, 70}, ""},
		{10, []int{400, 205, 300}, "3 robots have 30 % of 1.1 on average, r2 has the least: 20 %"},
		{15, []int{500, 300, 400}, ""},
		{20, []int{done, 600, away}, "r2 has 60 % of 1.1; 1 more out of reach"},
		{30, []int{done, 600, away}, ""},
		{40, []int{done, done, away}, "the transfer has lost sight of 1 robot"},
		{50, []int{done, done, done}, ""},
	} {
		all := &node.Nodes{Time: time.Unix(step.second, 0)}
		for i, permille := range step.permille {
			rep := node.ReportView{Component: "app", Release: &r.Release, Phase: "fetching", Progress: uint16(max(permille, 0))}
			n := node.NodeView{ID: member.ID(fmt.Sprint("r", i+1)), State: "alive"}
			switch permille {
			case away:
				n.State = "dead"
			case done:
				rep.Phase = "staged"
			}
			n.Reports = []node.ReportView{rep}
			all.Nodes = append(all.Nodes, n)
		}
		require.Equal(t, step.says, lines.next(all, r), "second %d", step.second)
	}
}
