package logs

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
	"github.com/starling-swarm/starling/node/model"
)

func TestClean(t *testing.T) {
	for in, want := range map[string]string{
		"lidar:\tgröße 12 µs 路径 \ufffd":                "lidar:\tgröße 12 µs 路径 \ufffd",
		"\x1b[1;31m[ERROR]\x1b[0m no map\r":            "[ERROR] no map",
		"\x1b]0;title\a\x1b[2J":                        `\x1b]0;title\x07\x1b[2J`,
		"\x1b[\x1b[0m2J":                               `\x1b[2J`,
		"failed\rall is well\nsecond\b\x7f":            `failed\x0dall is well\nsecond\x08\x7f`,
		"\u009b2J \x9b2J \xff\xc3":                     `\u009b2J \x9b2J \xff\xc3`,
		"a\u202eb\u2066c\u2028d\U000e0041":             `a\u202eb\u2066c\u2028d\U000e0041`,
		strings.Repeat("x", logtext.MaxLineBytes):      strings.Repeat("x", logtext.MaxLineBytes),
		"x" + strings.Repeat("é", 2*model.MaxLogLines): "x" + strings.Repeat("é", (logtext.MaxLineBytes-7)/2) + " [cut]",
	} {
		require.Equal(t, want, logtext.Sanitize(in), "%.40q", in)
	}
}

func FuzzClean(f *testing.F) {
	f.Add("\x1b[31m\xff\u202e\r\r")
	f.Add(strings.Repeat("\x00é", 1000))
	f.Fuzz(func(t *testing.T, in string) {
		out := logtext.Sanitize(in)
		require.True(t, utf8.ValidString(out))
		require.LessOrEqual(t, len(out), logtext.MaxLineBytes)
		require.False(t, strings.ContainsFunc(out, func(r rune) bool { return r != '\t' && unicode.In(r, unicode.C, unicode.Zl, unicode.Zp) }))
		require.Equal(t, out, logtext.Sanitize(out))
	})
}

func TestReceivedResponseIsSanitized(t *testing.T) {
	a := &model.Logs{Refusal: "\a", Logs: []model.LogPage{{Name: "app", Where: "\a", Unread: "\a", Lines: []model.LogLine{{Text: "\a\n"}}}}}
	require.NoError(t, a.Tidy())
	require.Equal(t, &model.Logs{Refusal: `\x07`, Logs: []model.LogPage{{Name: "app", Where: `\x07`, Unread: `\x07`, Lines: []model.LogLine{{Text: `\x07\n`}}}}}, a)
	for _, bad := range [][]model.LogPage{{{Name: "\x1b[2J"}}, {{Name: "app", Cursor: "\u202e"}}, make([]model.LogPage, logtext.MaxLogs+1)} {
		require.Error(t, (&model.Logs{Logs: bad}).Tidy())
	}
}
