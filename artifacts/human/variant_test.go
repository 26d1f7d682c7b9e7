package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImageNamesOmitTheDefaultVariant(t *testing.T) {
	names := []string{"app 1.1 all", "app 1.1 mk1", "pack app 1.0 → 1.1 all"}
	require.Equal(t, "app 1.1, app 1.1 (variant mk1), pack app 1.0 → 1.1", ImageNames(names, ", "))
}
