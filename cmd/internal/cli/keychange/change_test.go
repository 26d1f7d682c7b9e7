package keychange

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

func TestWithdrawRefusesTheActiveRelease(t *testing.T) {
	_, err := review(t, func(c *cli.Env) error { return Withdraw(t.Context(), c, []string{"1.0", "1.2"}, "app") })
	require.ErrorContains(t, err, "app 1.2 is the active release")
}

func TestWithdrawWarnsOnlyIfTheRollbackTargetIsLost(t *testing.T) {
	for version, warns := range map[string]bool{"1.0": false, "1.1": true} {
		out, err := review(t, func(c *cli.Env) error { return Withdraw(t.Context(), c, []string{version}, "app") })
		require.ErrorContains(t, err, unconfirmed)
		require.Contains(t, out, "withdraw release app "+version)
		require.Equal(t, warns, strings.Contains(out, "app 1.2 can then no longer be rolled back to 1.1"), out)
	}
}

func TestRolesThatSignReleasesNeedAKeyOfTheirOwn(t *testing.T) {
	for _, role := range []string{trust.RoleOwner, keystore.ReleaseRole} {
		_, err := review(t, func(c *cli.Env) error { return AddKey(t.Context(), c, role, "thief", nil) })
		require.ErrorContains(t, err, "missing KEY argument", role)
	}
}

func TestUnconfirmedRotationLeavesNoNewKey(t *testing.T) {
	var home swarmdir.Dir
	_, err := review(t, func(c *cli.Env) error {
		home = c.GivenHome()
		require.NoError(t, os.MkdirAll(filepath.Dir(home.KeyFile(trust.RoleOwner)), 0o700))
		return Rotate(t.Context(), c, []string{trust.RoleOwner}, envelope.KeyOf(testKey(1)).Short(), false)
	})
	require.ErrorContains(t, err, unconfirmed)
	require.NoFileExists(t, home.NextKeyFile(trust.RoleOwner))
}

func TestChangeRefusesTheAgentOfAnotherSwarm(t *testing.T) {
	_, err := review(t, func(c *cli.Env) error {
		other := testKey(9)
		keys := []envelope.Key{envelope.KeyOf(other)}
		b, err := trust.Init(keys, 1, keys, trust.Signers{Owner: []ed25519.PrivateKey{other}, Operator: []ed25519.PrivateKey{other}}, time.Now())
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(c.GivenHome().Path("trust"), b.Encode(), 0o600))
		_, err = Begin(t.Context(), c, false)
		return err
	})
	require.ErrorContains(t, err, "holds the keys of a different swarm")
}
