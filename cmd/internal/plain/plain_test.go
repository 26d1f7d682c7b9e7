package plain

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoTerminalObeys(t *testing.T) {
	for text, want := range map[string]string{
		"it's 3 °C":        "it's 3 °C",
		"a\nb\r\x1b[2J":    `a\nb\r\x1b[2J`,
		"\u009b\u202egood": `\u009b\u202egood`,
		"\xff":             "\ufffd",
	} {
		require.Equal(t, want, Line(text))
		require.Equal(t, want, Short(text))
	}
}

func TestOnlyShortCuts(t *testing.T) {
	full := strings.Repeat("ü", shortRunes)
	require.Equal(t, full, Short(full))
	require.Equal(t, full+" [cut]", Short(full+"x"))
	require.Equal(t, full+"x", Line(full+"x"))
}
