package intervene

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
)

// A revoked laptop soon takes every robot for dead, and then sends the token to none of them.
func TestAFreezeThatReachesNoRobotFailsOnARevokedLaptop(t *testing.T) {
	home := swarmdir.Dir(t.TempDir())
	key := home.KeyFile(trust.RoleOperator)
	require.NoError(t, os.MkdirAll(filepath.Dir(key), 0o700))
	require.NoError(t, os.WriteFile(key, nil, 0o600))
	socket := cmdtest.AgentReturning(t, func(*http.Request) any {
		return node.Status{Schema: node.StatusSchema, Warnings: []node.Warning{{Code: "turned_away", Text: "this laptop was revoked"}}}
	})
	for _, unreachable := range [][]string{{"r01"}, nil} {
		c := &cli.Env{Dir: string(home), Addr: "unix:" + socket, Out: io.Discard, Err: io.Discard}
		err := reportFreeze(t.Context(), c, &node.Halting{Halted: true, Told: []string{"laptop"}, Unheard: unreachable}, nil)
		require.ErrorContains(t, err, "NO ROBOT RECEIVED THE COMMAND: this laptop was revoked")
	}
}
