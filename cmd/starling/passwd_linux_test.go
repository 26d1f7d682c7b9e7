package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// At a terminal, the command prompts for each distinct old passphrase, and twice for the new one.
func TestPasswdAsksForEachPassphrase(t *testing.T) {
	h := swarmdir.Dir(t.TempDir())
	for role, p := range map[string]string{trust.RoleOperator: "correct horse", trust.RoleOwner: "another horse"} {
		_, err := keystore.Generate(h.KeyFile(role), role, []byte(p))
		require.NoError(t, err)
	}
	person, terminal := openTerminal(t)
	cmd := exec.CommandContext(t.Context(), "starling", "key", "passwd", "--dir", string(h))
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = []string{"HOME=" + string(h)}, terminal, terminal, terminal
	require.NoError(t, cmd.Start())
	require.NoError(t, terminal.Close()) // so that reads fail once the command exits
	for _, step := range [][2]string{
		{"operator.key: ", "correct horse"}, {"New passphrase: ", "battery staple"}, {"Repeat the passphrase: ", "battery staple"}, {"owner.key: ", "another horse"},
	} {
		for seen, one := []byte{}, make([]byte, 1); !bytes.HasSuffix(seen, []byte(step[0])); seen = append(seen, one...) {
			_, err := io.ReadFull(person, one)
			require.NoError(t, err, "%s", seen)
		}
		require.Eventually(t, func() bool { return !echoes(t, person) }, time.Minute, time.Millisecond, "it reads a passphrase")
		_, err := person.WriteString(step[1] + "\n")
		require.NoError(t, err)
	}
	require.NoError(t, cmd.Wait())
	data, err := os.ReadFile(h.KeyFile(trust.RoleOwner))
	require.NoError(t, err)
	_, _, err = trust.OpenKey(data, []byte("battery staple"))
	require.NoError(t, err)
}
