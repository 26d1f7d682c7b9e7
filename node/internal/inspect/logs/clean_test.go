package logs

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestClean(t *testing.T) {
	for in, want := range map[string]string{
		"lidar:\tgröße 12 µs 路径 \ufffd":       "lidar:\tgröße 12 µs 路径 \ufffd",
		"\x1b[1;31m[ERROR]\x1b[0m no map\r":   "[ERROR] no map",
		"\x1b]0;title\a\x1b[2J":               `\x1b]0;title\x07\x1b[2J`,
		"\x1b[\x1b[0m2J":                      `\x1b[2J`,
		"failed\rall is well\nsecond\b\x7f":   `failed\x0dall is well\nsecond\x08\x7f`,
		"\u009b2J \x9b2J \xff\xc3":            `\u009b2J \x9b2J \xff\xc3`,
		"a\u202eb\u2066c\u2028d\U000e0041":    `a\u202eb\u2066c\u2028d\U000e0041`,
		strings.Repeat("x", MaxLineBytes):     strings.Repeat("x", MaxLineBytes),
		"x" + strings.Repeat("é", 2*MaxLines): "x" + strings.Repeat("é", (MaxLineBytes-7)/2) + " [cut]",
	} {
		require.Equal(t, want, Sanitize(in), "%.40q", in)
	}
}

func FuzzClean(f *testing.F) {
	f.Add("\x1b[31m\xff\u202e\r\r")
	f.Add(strings.Repeat("\x00é", 1000))
	f.Fuzz(func(t *testing.T, in string) {
		out := Sanitize(in)
		require.True(t, utf8.ValidString(out))
		require.LessOrEqual(t, len(out), MaxLineBytes)
		require.False(t, strings.ContainsFunc(out, func(r rune) bool { return r != '\t' && unicode.In(r, unicode.C, unicode.Zl, unicode.Zp) }))
		require.Equal(t, out, Sanitize(out))
	})
}

func TestReceivedResponseIsSanitized(t *testing.T) {
	a := &Answer{Refusal: "\a", Logs: []Log{{Name: "app", Where: "\a", Unread: "\a", Lines: []Line{{Text: "\a\n"}}}}}
	require.NoError(t, a.Tidy())
	require.Equal(t, &Answer{Refusal: `\x07`, Logs: []Log{{Name: "app", Where: `\x07`, Unread: `\x07`, Lines: []Line{{Text: `\x07\n`}}}}}, a)
	for _, bad := range [][]Log{{{Name: "\x1b[2J"}}, {{Name: "app", Cursor: "\u202e"}}, make([]Log, maxLogs+1)} {
		require.Error(t, (&Answer{Logs: bad}).Tidy())
	}
}
