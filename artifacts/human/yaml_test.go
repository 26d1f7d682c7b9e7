package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestYAML(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"plain":                  {"a: b\n", "a: b\n"},
		"quotes":                 {"name: “r07”\n", "name: 'r07'\n"},
		"quotes of France":       {"name: «r07» # mine\n", "name: 'r07' # mine\n"},
		"a key in quotes":        {"“name”: r07\n", "'name': r07\n"},
		"an apostrophe inside":   {"dir: “it’s Ann's”\n", "dir: 'it’s Ann''s'\n"},
		"in a flow":              {"a: {b: “x, y”, c: [‘z’]}\r\n", "a: {b: 'x, y', c: ['z']}\r\n"},
		"in a list":              {"a:\n  - “x: y”\n", "a:\n  - 'x: y'\n"},
		"a text with quotes":     {"about: “Ann”, “Bob” and I\n", "about: “Ann”, “Bob” and I\n"},
		"quotes in a text":       {"about: The “best” robot\n", "about: The “best” robot\n"},
		"in plain quotes":        {"about: \"x: “y”\"\n", "about: \"x: “y”\"\n"},
		"in a comment":           {"a: b # c: “d”\n", "a: b # c: “d”\n"},
		"one alone":              {"name: “r07\n", "name: “r07\n"},
		"long dashes":            {"a:\n  – b: 1\n    c: 2\n  — b: 3\nd: 4\n", "a:\n  - b: 1\n    c: 2\n  - b: 3\nd: 4\n"},
		"under a comment":        {"a: # it\n\n– b\n", "a: # it\n\n- b\n"},
		"a dash in a text":       {"about: >-\n  The swarm splits\n  – and heals\n", "about: >-\n  The swarm splits\n  – and heals\n"},
		"tabs":                   {"a:\n\tb:\n\t\tc: 1\n\t\td: 2\n", "a:\n  b:\n    c: 1\n    d: 2\n"},
		"tabs and a list":        {"a:\n\t- b: 1\n\t\tc: 2\n\t- b: 3\n\t  c: 4\n", "a:\n  - b: 1\n    c: 2\n  - b: 3\n    c: 4\n"},
		"tabs and spaces":        {"a:\n  b: 1\n\tc: 2\n", "a:\n  b: 1\n\tc: 2\n"},
		"a tab behind the colon": {"a:\tb\n", "a:\tb\n"},
	} {
		require.Equal(t, c.want, string(YAML([]byte(c.text))), name)
	}
}

func TestHint(t *testing.T) {
	for line, want := range map[string]string{
		"\tlevel: info": "tab", "name: \"r07”": `write "`, "– a": "long dash", "name：r07": "full-width colon", "name:r07": "a space after the colon", "name: J\ufffdrg": "save the file as UTF-8",
	} {
		require.Contains(t, Hint(line), want, line)
	}
	for _, line := range []string{"", "a: b", "a:", "a: {b:c}", "  - http://x/y: z"} {
		require.Empty(t, Hint(line), line)
	}
}
