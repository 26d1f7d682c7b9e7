package procenv

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAChildGetsTheEnvironmentFromBeforeTheOverride(t *testing.T) {
	t.Setenv("MAP", "of the service")
	t.Setenv("EMPTY", "")
	before := os.Environ()
	for _, kv := range Override(os.Environ(), []string{"MAP=hall2", "EMPTY=full", "TOKEN=a=b"}) {
		name, value, _ := strings.Cut(kv, "=")
		t.Setenv(name, value)
	}
	require.Equal(t, "hall2", os.Getenv("MAP"))
	require.Equal(t, "a=b", os.Getenv("TOKEN"))
	require.ElementsMatch(t, before, Inherited())

	t.Setenv(replacedVar, "{")
	require.Empty(t, Inherited())
}
