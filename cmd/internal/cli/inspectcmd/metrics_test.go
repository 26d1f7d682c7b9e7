package inspectcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestSparkline(t *testing.T) {
	hours := []*float32{new(float32(10)), nil, new(float32(13)), new(float32(17))}
	require.Equal(t, "▁·▄█", sparkline(&node.MetricDay{Min: 10, Max: 17, Hours: hours}))
	require.Equal(t, "▁·██", sparkline(&node.MetricDay{Min: 11, Max: 12, Hours: hours}), "another member may say anything")
}
