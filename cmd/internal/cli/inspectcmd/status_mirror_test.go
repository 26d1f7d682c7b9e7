package inspectcmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
)

func TestStatusShowsStoredReleasesAndDeparture(t *testing.T) {
	s := &node.Status{Joined: true, Mirrored: []node.MirroredImage{
		{Release: *release("1.2"), Variant: "mk1", Bytes: 1 << 20, Progress: 1000},
		{Release: *release("1.2"), Variant: "mk2", Bytes: 1 << 20, Progress: 500, Problem: "no online member has the image"},
		{Release: *release("1.1"), Variant: "all", Bytes: 1 << 20, Progress: 1000},
	}}
	var out strings.Builder
	printStatus(&cli.Env{Out: &out}, s, nil, &node.Departure{Text: "shed is offline"})
	require.Regexp(t, `Laptop +keep it on: shed is offline
Stored +app 1\.2 \(mk1, mk2\): 75% downloaded; no online member has the image
 +app 1\.1: complete, 1\.0 MiB
`, out.String())
}
