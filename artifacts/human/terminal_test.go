package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneLine(t *testing.T) {
	require.Equal(t, `a b \x1b`, OneLine("a\nb\t\x1b", 20))
	require.Equal(t, "a", OneLine("aäb", 2), "a rune is not split")
	require.Equal(t, "aä", OneLine("aäb", 3))
}
