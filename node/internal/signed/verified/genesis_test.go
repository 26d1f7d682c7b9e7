package verified

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/join"
)

// If the genesis or its backup is lost or damaged, or an older build wrote no backup, the genesis
// is still loaded and both copies are restored.
func TestGenesisIsRestoredFromItsBackup(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	h := begin(k.View(), operator, 1, "start")
	require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode()}, true))
	k.publish()
	old := h.Sealed.Encode()
	next := k.View().NextGenesis(h.Genesis.Order.Electorate.Voters, "again").Seal().Sign(operator).Encode()
	require.NoError(t, k.Apply(&join.MetaReply{Genesis: next}, true))
	k.publish()
	want := k.View().GenesisRef
	one, two := k.dir.Path("genesis"), k.dir.Path("genesis.copy")
	for name, harm := range map[string]func() error{
		"lost":         func() error { return os.Remove(one) },
		"emptied":      func() error { return os.WriteFile(one, nil, 0o600) },
		"damaged":      func() error { return os.WriteFile(one, []byte("rot"), 0o600) },
		"an old copy":  func() error { return os.WriteFile(two, old, 0o600) },
		"without copy": func() error { return os.Remove(two) },
	} {
		require.NoError(t, harm(), name)
		require.Equal(t, want, reopen().View().GenesisRef, name)
		for _, path := range []string{one, two} {
			data, err := os.ReadFile(path)
			require.NoError(t, err, "%s: %s", name, filepath.Base(path))
			require.Equal(t, next, data, name)
		}
	}
}
