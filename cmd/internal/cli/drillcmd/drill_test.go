package drillcmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/drill"
)

func TestRollbackDrillKeepsItsFormerName(t *testing.T) {
	var out strings.Builder
	c := &cli.Env{Out: &out}
	cmd, _, err := NewDrill(c, Commands{}).Find([]string{"revert"})
	require.NoError(t, err)
	require.Equal(t, "rollback", cmd.Name())

	printDrills(c, &drill.List{Drills: []drill.Record{{Drill: "revert", Passed: true}}})
	require.Regexp(t, `rollback +passed`, out.String())
}
