package keystore

import (
	"crypto/ed25519"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

func TestKeyIsDecryptedInAdvance(t *testing.T) {
	const passphrase = "a long enough passphrase"
	h := swarmdir.Dir(t.TempDir())
	require.NoError(t, os.Mkdir(h.Path("keys"), 0o700))
	newKey := func() ed25519.PrivateKey {
		_, key, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		file, err := trust.SealKey(key, trust.RoleOperator, []byte(passphrase))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(h.KeyFile(trust.RoleOperator), file, 0o600))
		return key
	}
	begin := func(given string, yes bool) *Store {
		t.Setenv("STARLING_PASSPHRASE", given)
		c := &Store{Warn: t.Logf, Yes: yes}
		c.OpenAhead(h, trust.RoleOperator)
		return c
	}
	want := newKey()
	require.Nil(t, begin(passphrase, false).prefetched, "somebody may say no")
	require.Nil(t, begin("", true).prefetched, "nobody has given a passphrase")

	c := begin(passphrase, true)
	got, err := c.Open(h, trust.RoleOperator)
	require.NoError(t, err)
	require.Equal(t, want, got)
	<-c.prefetched[0].done
	require.Same(t, &c.prefetched[0].key[0], &got[0], "it was opened twice")

	_, err = begin("not the passphrase", true).Open(h, trust.RoleOperator)
	require.ErrorIs(t, err, trust.ErrPassphrase)

	c = begin(passphrase, true)
	want = newKey()
	got, err = c.Open(h, trust.RoleOperator)
	require.NoError(t, err)
	require.Equal(t, want, got, "the file was replaced meanwhile")
}

func TestKeyFilesArePrivate(t *testing.T) {
	t.Setenv("STARLING_PASSPHRASE", "unused") // prevents a prompt
	h := swarmdir.Dir(t.TempDir())
	path := h.KeyFile(trust.RoleBuilder)
	requirePrivate := func() {
		t.Helper()
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}
	require.NoError(t, writeKey(path, trust.RoleBuilder, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), nil))
	requirePrivate()
	require.NoError(t, os.Chmod(path, 0o644))
	_, err := (&Store{Warn: t.Logf}).Open(h, trust.RoleBuilder)
	require.NoError(t, err)
	requirePrivate()
}
