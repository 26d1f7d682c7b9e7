package buildverify

import (
	"bytes"
	"crypto/ed25519"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
)

func TestPlanShowsBuilderOnlyIfChangedOrVerbose(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	key, err := keystore.BuilderKey("")
	require.NoError(t, err)
	local := &Build{Version: "2", Builder: envelope.Key(key.Public().(ed25519.PublicKey)).String()}
	other := &Build{Version: "1", Builder: strings.Repeat("ab", 32)}
	printed := func(before, now *Build, verbose bool) string {
		var out bytes.Buffer
		c := &cli.Env{}
		c.Out, c.Verbose = &out, verbose
		PrintForPlan(c, Compare(before, now), PlanDependencies)
		return out.String()
	}

	require.Empty(t, printed(nil, local, false))
	require.Equal(t, "Build:     revision not recorded, built by this machine\n", printed(nil, local, true))
	require.Contains(t, printed(other, local, false), "built by key abababab → this machine")
	require.Contains(t, printed(other, local, false), "2 was built with a different builder key than 1")
}
