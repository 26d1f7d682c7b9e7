package maintenance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/model"
)

func TestOperationsAreListedWhileTheyRun(t *testing.T) {
	n := &Images{}
	progress, end := n.operations.begin("import", "/a.star")
	_, endPack := n.operations.begin("pack", "1.0 to 1.1")
	progress(3, 10)
	require.Equal(t, []model.Work{{Kind: "import", Name: "/a.star", Done: 3, Total: 10}, {Kind: "pack", Name: "1.0 to 1.1"}}, n.Works().Works)
	end()
	require.Equal(t, []model.Work{{Kind: "pack", Name: "1.0 to 1.1"}}, n.Works().Works)
	endPack()
	require.Empty(t, n.Works().Works)
}
