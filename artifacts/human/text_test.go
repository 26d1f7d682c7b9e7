package human

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestText(t *testing.T) {
	const want = "dir: /ä\n"
	for name, data := range map[string]string{
		"plain":                    want,
		"a mark":                   "\ufeff" + want,
		"UTF-16 of Windows":        "\xff\xfed\x00i\x00r\x00:\x00 \x00/\x00\xe4\x00\n\x00",
		"UTF-16, the other end up": "\xfe\xff\x00d\x00i\x00r\x00:\x00 \x00/\x00\xe4\x00\n",
		"UTF-16 without a mark":    "d\x00i\x00r\x00:\x00 \x00/\x00\xe4\x00\n\x00",
		"the same, other end up":   "\x00d\x00i\x00r\x00:\x00 \x00/\x00\xe4\x00\n",
		"a no-break space":         "dir:\u00a0/ä\n",
		"a narrow one":             "dir:\u202f/ä\n",
		"a space without width":    "dir: \u200b/ä\n",
		"an old Mac":               "dir: /ä\r",
		"quoted in a mail":         "> dir: /ä\n",
	} {
		require.Equal(t, want, string(Text([]byte(data))), name)
	}
	require.Equal(t, "odd", string(Text([]byte("odd"))))
	require.Empty(t, Text([]byte("\xff\xfe\x00")))
	require.Equal(t, "a: 1\r\nb: 2\r\n", string(Text([]byte("a: 1\r\nb: 2\r\n"))), "YAML and JSON know the line ends of Windows")
	require.Equal(t, "> a\nb\n", string(Text([]byte("> a\nb\n"))), "one line alone is no quote")
}

// Errors must refer to the line numbers of the original file.
func TestMarkdownFencePreservesLineNumbers(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		line int
	}{
		"a fence":                    {"```\ndir: /ä\n```", 2},
		"a fence that names YAML":    {"\n```yaml\ndir: /ä\n```\n", 3},
		"a mark, a fence, and space": {"\ufeff ```\ndir: /ä\n``` \n", 2},
		"quoted and fenced":          {"> ```\n> dir: /ä\n> ```\n", 2},
	} {
		got := string(Text([]byte(c.data)))
		require.Equal(t, "dir: /ä", strings.TrimSpace(got), name)
		require.Equal(t, c.line-1, strings.Count(got[:strings.Index(got, "dir")], "\n"), name)
	}
}
