package robotconfig

import (
	"crypto/ed25519"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
)

func TestTenYearsOfDailyTokensStayRedacted(t *testing.T) {
	var stored []storedSecret
	for day := range 3653 {
		stored, _ = withSecrets(stored, []string{"password", fmt.Sprint("token-", day)})
	}
	require.Len(t, stored, 1+3653)

	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "secrets")
	require.NoError(t, saveSecrets(path, stored[:3], key))
	loaded, err := loadSecrets(path, key)
	require.NoError(t, err)
	require.Equal(t, stored[:3], loaded)
	_, added := withSecrets(loaded, []string{"password"})
	require.False(t, added)

	for i := range 200 {
		stored, _ = withSecrets(stored, []string{"password", fmt.Sprintf("%03d%s", i, strings.Repeat("x", fleetconfig.MaxValueBytes-3))})
	}
	require.Len(t, stored, maxStoredBytes/fleetconfig.MaxValueBytes)
	require.Equal(t, "password", stored[1].value, "a secret in use stays")
}
