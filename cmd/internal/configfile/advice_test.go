package configfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
)

func TestParseNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"fleet:\n  A: 1\n<<<<<<< HEAD\n  B: 1\n=======\n  B: 2\n>>>>>>> main\n":           "f.yaml:3:1: unresolved git merge conflict",
		"<<<<<<< HEAD\r\nbased_on: 1\r\n=======\r\nbased_on: 2\r\n>>>>>>> fix: speed\r\n": "f.yaml:1:1: unresolved git merge conflict",
		"fleet:\n  A: 1\n>>>>>>> 1a2b (nav: slower)\n":                                    "f.yaml:3:1: unresolved git merge conflict",
		"# site\nPASSWORD=hunter2\n":                                                      "f.yaml:2: this is a .env file",
		"robot;A\nr01;1\n":                                                                "starling config import",
		"fleet:\n  A: 1\n  B=2\n":                                                         "write NAME: VALUE",
		"based_on: 1\nMAX_SPEED: 1.2\n":                                                   `indent it below "fleet:"`,
	} {
		_, err := Parse("f.yaml", []byte(text))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestValuesThatYAMLChangesGetAWarning(t *testing.T) {
	for value, want := range map[string]string{
		"#ff0000":        "starts a comment",
		"hall #2":        "starts a comment",
		"1\n    B 2":     "turns the line break into a space",
		"\"a\n    b\"":   "turns the line break into a space",
		`"C:\new\table"`: "use single quotes",
		`"\bword"`:       "use single quotes",
		"“hall”":         "typographic quotes",
		"a\u00a0b":       "special spaces",
		"0\u200b07":      "special spaces",
	} {
		f := parse(t, "fleet:\n  A: "+value+"\n")
		warnings := f.Misread(nil)
		require.Len(t, warnings, 1, value)
		require.Regexp(t, "^f.yaml:2: A: .*"+want, warnings[0])
		require.Empty(t, f.Misread([]fleetconfig.Change{{Old: &f.Entries[0].Entry}}), "the value is being replaced")
	}
	for _, value := range []string{"", "# none", "a#b", "'it''s' #x", `"a\nb\\n\\begin"`, `'C:\new'`, "'a\u00a0b'", "\n    below", "&x a\n  B: *x", "~"} {
		require.Empty(t, parse(t, "fleet:\n  A: "+value+"\n").Misread(nil), value)
	}
	require.Empty(t, parse(t, sample).Misread(nil))
}

func TestReferencesInNewValuesGetAWarning(t *testing.T) {
	f := parse(t, "fleet: {PATH: '/opt:$PATH', A: '${STARLING_DATA}/a', B: ~/maps, PRICE: $5, C: a$b}\nrobots: {r01: {PATH: $PATH}}")
	warnings := Unexpanded(Compare(nil, f.Values()))
	require.Len(t, warnings, 3)
	require.Contains(t, warnings[0], "PATH contains $PATH, which is not expanded")
}
