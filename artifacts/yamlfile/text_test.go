package yamlfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type program struct {
	Name  string            `yaml:"name"`
	Run   []string          `yaml:"run"`
	Env   map[string]string `yaml:"env"`
	Tasks int               `yaml:"tasks"`
	Next  *program          `yaml:"next"`
}

var settings = Format{Settings: true}

func readProgram(t *testing.T, text string) (p program) {
	t.Helper()
	_, err := settings.Decode("a.yaml", []byte(text), &p)
	require.NoError(t, err, text)
	return p
}

func TestUnquotedTextStaysAsTyped(t *testing.T) {
	for _, s := range []string{
		"010", "0x68", "1.10", "1e3", "1_000", "+5", "no", "True", ".inf", "2026-01-02", "12:30",
		"null", "~", "http://host:80/a?b=c", ":80", "%s", "東京\u3000倉庫",
	} {
		got := readProgram(t, fmt.Sprintf("run: [%s, -, x]\nenv:\n  %[1]s: %[1]s\ntasks: 010\n", s))
		require.Equal(t, program{Run: []string{s, "-", "x"}, Env: map[string]string{s: s}, Tasks: 10}, got)
	}
}

func TestQuotedTextIsNeverRepaired(t *testing.T) {
	const odd = "\u3000a\u00a0b\u200b\ufeff\u2028: “c”"
	for text, want := range map[string]string{
		"name:\u00a0\"" + odd + "\"":                         odd,
		"name: &a '" + odd + "'' ' # it's":                   odd + "' ",
		`{"name":"\"` + odd + `"}`:                           `"` + odd,
		"run: [it's]\nname: 'x\n " + odd + "'":               "x " + odd,
		"name: |\n  " + odd + "\n  a:\n  – b\ntasks:\u00a01": odd + "\na:\n– b\n",
		"name: |\n\tall:\n\t\tmake\n":                        "all:\n\tmake\n",
		"name: |\n  ---\n  ...\n":                            "---\n...\n",
		"name: “a\u00a0b”":                                   "a\u00a0b",
		`name: "\ud83d\ude00"`:                               "😀",
		"run: [-]\nname: \"\\U0010fffd\"":                    "\U0010fffd",
	} {
		require.Equal(t, want, readProgram(t, text).Name, text)
	}
}

func TestEquivalentForms(t *testing.T) {
	for text, same := range map[string]string{
		"%YAML 1.2\n---\nname: a\n...\n":          "name: a",
		"---\n# b\n---\nname: a\n---\n":           "name: a",
		"next: {name:'[::]:1'}":                   "next: {name: '[::]:1'}",
		"name: a # J\xf6rg":                       "name: a",
		"name: null\ntasks: '5'":                  "tasks: 5",
		"next: {name:a,run:[b:c]}":                "next: {name: a, run: ['b:c']}",
		"run: &r [010]\nnext: {run: *r}":          "run: ['010']\nnext: {run: ['010']}",
		"env: {A: 1, <<: [{A: 2, B: 2}, {B: 3}]}": "env: {A: 1, B: 2}",
	} {
		require.Equal(t, readProgram(t, same), readProgram(t, text), text)
	}
}

func TestNothingIsDroppedSilently(t *testing.T) {
	for text, want := range map[string]string{
		"name: a\n---\ntasks: 1": "a.yaml:2:1: a second document",
		"name: a\n...\ntasks: 1": "a.yaml:3:1: a second document",
		"Name: a\nNAME: b":       `a.yaml:2:1: key "name" appears twice`,
		"env: {A: 1, 'A': 2}":    `key "A" appears twice`,
		"env: {A: b,c}":          "an unquoted comma splits the value",
		"name: ! a":              "put it in quotes",
		"name: !secret a":        "put it in quotes",
		"name: &a":               "put it in quotes",
		"run: [a, &b c]":         "put it in quotes",
		"run: [ls, *.txt]":       "put it in quotes",
		"run:\n- #1":             "the list item is empty",
		"run:\n- echo a: b":      "expected text, got keys and values",
		"tasks: 1.5":             `expected a whole number, got "1.5"`,
		"tasks: 0x10":            `expected a whole number, got "0x10"`,
		"<<: {nmae: a}":          "did you mean name?",
	} {
		_, err := settings.Decode("a.yaml", []byte(text), new(program))
		require.ErrorContains(t, err, want, text)
	}
}

func TestLimits(t *testing.T) {
	doubling := "a0: &a0 [x, x]\n"
	for i := range 25 {
		doubling += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for _, c := range []struct{ text, want string }{
		{strings.Repeat("#", MaxBytes+1), "the limit is 1"},
		{strings.Repeat("\n", MaxLines+1), "the limit is 20000"},
		{strings.Repeat("[", 100_000), tooDeep},
		{strings.Repeat("- ", 100_000), tooDeep},
		{deepLines(maxDepth + 1), tooDeep},
		{"next: &a {next: *a}", tooDeep},
		{doubling, "200000 keys and values"},
		{"name: &a " + strings.Repeat("x", 100_000) + "\nrun: [" + strings.Repeat("*a, ", 50) + "]", "4 MiB"},
		{"run: [" + strings.Repeat("[], ", 50_000) + "]", "and 49980 more"},
		{"run: [" + strings.Repeat("-, ", 50_000) + "]", "put it in quotes"},
	} {
		_, err := settings.Decode("a.yaml", []byte(c.text), new(program))
		require.ErrorContains(t, err, c.want)
		require.Less(t, len(err.Error()), 10_000)
	}
}

// Any text survives quoting, and any file is either refused or survives writing and editing.
func FuzzSettings(f *testing.F) {
	for _, seed := range []string{
		"name: 010\nrun: [a, -, “b”]\n", "env: &e {A:1}\nnext:\n\tenv: {<<: *e}\n---\n", "name: |\n  a\u3000\n", "\xff'\"\\",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		require.Equal(t, text, readProgram(t, "name: "+Quote(text)).Name)
		for _, mode := range []Mode{Strict, Lenient, Legacy} {
			var p program
			if _, err := (Format{Settings: true, Mode: mode}).Decode("a.yaml", []byte(text), &p); err != nil {
				require.True(t, strings.HasPrefix(err.Error(), "a.yaml:"), err)
				continue
			}
			require.Equal(t, p, readProgram(t, string(settings.Encode(&p))))
			if edited, err := Set([]byte(text), "x", "name"); err == nil && mode == Strict {
				p.Name = "x"
				require.Equal(t, p, readProgram(t, string(edited)))
			}
		}
	})
}
