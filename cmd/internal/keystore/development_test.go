package keystore

import (
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
)

// TestMain also acts as "starling key hold DIRECTORY". It saves its input there and exits.
func TestMain(m *testing.M) {
	if len(os.Args) < 4 || os.Args[1] != "key" {
		os.Exit(m.Run())
	}
	input, err := io.ReadAll(os.Stdin)
	if err == nil && os.WriteFile(filepath.Join(os.Args[3], "input"), input, 0o600) == nil {
		fmt.Print("ready")
	}
}

// Keys may be cached for more than a day only if the end of the login can be detected.
func TestKeysAreCachedForADayWithoutALoginDirectory(t *testing.T) {
	dir := t.TempDir()
	for login, untilLogout := range map[string]bool{dir: true, "": false, ".": false, filepath.Join(dir, "missing"): false} {
		t.Setenv("XDG_RUNTIME_DIR", login)
		h := swarmdir.Dir(t.TempDir())
		require.NoError(t, os.Mkdir(h.Path("keys"), 0o700))
		owner, operator := NewKey(), NewKey()
		signers := trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{operator}}
		b, err := trust.Init([]envelope.Key{envelope.KeyOf(owner)}, 1, []envelope.Key{envelope.KeyOf(operator)}, signers, time.Now())
		require.NoError(t, err)
		require.NoError(t, node.FoundForDevelopment(h.Path("node"), "lab.abcdef", "lee", b, operator))
		var out strings.Builder
		(&Store{Warn: t.Errorf, Err: &out, typed: []byte("long enough")}).CacheForLogin(h)
		require.Equal(t, untilLogout, strings.Contains(out.String(), "until you log out"), login)
		input, err := os.ReadFile(h.Path("keys", "input"))
		require.NoError(t, err)
		expiry := time.Unix(int64(binary.BigEndian.Uint64(input)), 0)
		require.Equal(t, untilLogout, time.Until(expiry) > 2*keyagent.MaxTime, login)
	}
}
