package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// Escape sequences in a reason never reach a terminal.
func TestResponsesContainNoEscapeSequences(t *testing.T) {
	for in, want := range map[string]string{
		"plain é <b> \\u001b": "plain é <b> \\u001b",
		"a\x1b[2Jb":           "a[2Jb",
		"a\u009b2Jb\u00a0c":   "a2Jb\u00a0c",
		"\a\b\f\r\x00\x7f.":   ".",
		"two\n\tlines \" \\":  "two\n\tlines \" \\",
	} {
		data, err := printableJSON(map[string]string{"reason": in})
		require.NoError(t, err)
		var got map[string]string
		require.NoError(t, json.Unmarshal(data, &got), "%s", data)
		require.Equal(t, want, got["reason"], "%q", in)
	}
}
