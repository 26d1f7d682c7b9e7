package keystore

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

func TestNewPassphrase(t *testing.T) {
	t.Setenv("STARLING_PASSPHRASE", "")
	fromWindows := filepath.Join(t.TempDir(), "passphrase.txt")
	require.NoError(t, os.WriteFile(fromWindows, []byte("\ufefflong enough\r\n"), 0o600))
	for name, c := range map[string]struct {
		file    string
		given   []byte
		typed   []string
		refusal string
	}{
		"given":           {given: []byte("long enough")},
		"typed twice":     {typed: []string{"long enough", "long enough"}},
		"mistyped":        {typed: []string{"long enough", "long enougj"}, refusal: "do not match"},
		"too short":       {typed: []string{"short", "short"}, refusal: "too short"},
		"byte order mark": {file: fromWindows},
		"missing file":    {file: filepath.Join(t.TempDir(), "missing"), refusal: "read the passphrase"},
	} {
		s := &Store{PassphraseFile: c.file, Passphrase: c.given, Ask: func(string) ([]byte, error) {
			require.NotEmpty(t, c.typed, "%s: unexpected prompt", name)
			next := c.typed[0]
			c.typed = c.typed[1:]
			return []byte(next), nil
		}}
		p, err := s.NewPassphrase()
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, name)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "long enough", string(p))
	}
}

func TestATerminalPromptsForAKeyWithAnotherPassphrase(t *testing.T) {
	t.Setenv("STARLING_PASSPHRASE", "")
	h, want := swarmdir.Dir(t.TempDir()), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	passphrase := []byte("of the owner key")
	require.NoError(t, writeKey(h.KeyFile(trust.RoleOwner), trust.RoleOwner, want, passphrase))
	s := &Store{
		Warn: t.Logf, Interactive: true, Ask: func(string) ([]byte, error) { return passphrase, nil },
		opened: []OpenedKey{{role: trust.RoleBuilder}}, // an unencrypted key was opened first
	}
	got, err := s.Open(h, trust.RoleOwner)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// The replacement key is used as soon as the trust metadata lists it, and not before.
func TestAnInterruptedRotationIsCompleted(t *testing.T) {
	h := swarmdir.Dir(t.TempDir())
	_, old, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	_, next, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	require.NoError(t, writeKey(h.NextKeyFile(trust.RoleOperator), trust.RoleBuilder, next, nil)) // unencrypted, for speed
	require.NoError(t, os.WriteFile(h.KeyFile(trust.RoleOperator), []byte("old"), 0o600))
	for _, listed := range [][]ed25519.PrivateKey{{old}, {next}} {
		public := []envelope.Key{envelope.KeyOf(listed[0])}
		b, err := trust.Init(public, 1, public, trust.Signers{Owner: listed, Operator: listed}, time.Now())
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(h.Path("trust"), b.Encode(), 0o600))
		_, file, err := (&Store{Warn: t.Errorf}).readKey(h, trust.RoleOperator)
		require.NoError(t, err)
		require.Equal(t, old.Equal(listed[0]), string(file) == "old")
	}
	require.NoFileExists(t, h.NextKeyFile(trust.RoleOperator))
}
