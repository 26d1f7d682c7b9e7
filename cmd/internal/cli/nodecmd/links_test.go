package nodecmd

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
)

func TestNodeShowPrintsLinks(t *testing.T) {
	show := func(links *node.Links) string {
		var out bytes.Buffer
		printNode(&cli.Env{Out: &out}, &node.NodeView{ID: "r1"}, &node.Explanation{}, links)
		_, table, _ := bytes.Cut(out.Bytes(), []byte("\n\n"))
		return string(table)
	}
	require.Equal(t, `MEASURED BY   PEER   ROUND TRIP   LOSS      UPLOAD        DOWNLOAD
op            r1     262 ms       14.8%     400.0 KiB/s   unknown
r1            op     1.5 ms       0.0%      unknown       2.0 MiB/s
r1            r2     <0.1 ms      unknown   unknown       unknown
not shown: 2 peers with less traffic
`, show(&node.Links{Node: "r1", Omitted: 2, Links: []node.Link{
		{MeasuredBy: "op", Peer: "r1", RoundTripMicros: 262_400, Loss: new(0.148), Up: 400 << 10},
		{MeasuredBy: "r1", Peer: "op", RoundTripMicros: 1500, Loss: new(0.0), Down: 2 << 20},
		{MeasuredBy: "r1", Peer: "r2", RoundTripMicros: 20},
	}}))
	require.Equal(t, `MEASURED BY   PEER   ROUND TRIP   LOSS      UPLOAD    DOWNLOAD
op            r1     unknown      unknown   unknown   unknown
no measurements by r1: r1 is offline or unreachable
`, show(&node.Links{Node: "r1", Links: []node.Link{{MeasuredBy: "op", Peer: "r1"}}, Unavailable: "r1 is offline or unreachable"}))
	require.Equal(t, "r1 has not measured any link yet\n", show(&node.Links{Node: "r1"}))
	require.Empty(t, show(nil), "an older agent")
}
