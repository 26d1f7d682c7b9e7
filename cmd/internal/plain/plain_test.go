package plain

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestControlCharactersAreEscaped(t *testing.T) {
	for text, want := range map[string]string{
		"it's 3 °C":        "it's 3 °C",
		"a\nb\r\x1b[2J":    `a\nb\x0d\x1b[2J`,
		"\u009b\u202egood": `\u009b\u202egood`,
		"\xff":             `\xff`,
	} {
		require.Equal(t, want, string(Sprintf("%v", errors.New(text))))
		require.Equal(t, want, Short(text))
	}
}

func TestOnlyShortTruncates(t *testing.T) {
	full := strings.Repeat("ü", shortRunes)
	require.Equal(t, full, Short(full))
	require.Equal(t, full+" [cut]", Short(full+"x"))
	require.Equal(t, full+"x", string(Sprintf("%s", full+"x")))
}

func TestOnlyTheProgramsOwnLayoutIsKept(t *testing.T) {
	got := Sprintf("%s %-*s|%.1f\n%s", Safe("\x1b[31m"), 3, "a", 1.26, []string{"b\n"})
	require.EqualValues(t, "\x1b[31m a  |1.3\n[b\\n]", got)
	require.EqualValues(t, "a\tb\n\\x1b", Lines("a\tb\n\x1b"))
	require.EqualValues(t, "open a\n  error: b", Message("open a\nerror: b"))
	require.EqualValues(t, "a\n    b", Message("a\n    b"))
}
