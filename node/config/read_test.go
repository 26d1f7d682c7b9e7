package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Different spellings of a value give the same configuration.
func TestValuesAsPeopleTypeThem(t *testing.T) {
	const clean = `dir: /x
name: r07
profile: lan
base: true
reserve: 64MB
log: {level: error, format: json}
store:
  high: 62.5%
transfer:
  max_rate:
    up: 200kB
  only_when: [charging]
components:
  app:
    driver: dirslot
    grace: 5s
    min_healthy: 30m
    healthy_deadline: 2h
    gate: {mode: hold}
    probes:
      - name: nav
        http: http://127.0.0.1:8080/ok
        every: 90s
`
	load := func(text string) *Config {
		file := filepath.Join(t.TempDir(), "robot.yaml")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		c, err := Load(file, nil)
		require.NoError(t, err, text)
		return c
	}
	want := load(clean)
	require.Equal(t, Bytes(64e6), want.Reserve)
	require.Equal(t, 90*time.Second, want.Components["app"].Probes[0].Every)
	for _, c := range [][2]string{
		{"base: true", "Base: True"}, {"base: true", "base: yes"}, {"profile: lan", "profile: LAN"}, {"name: r07", "name: “r07”"}, {"name: r07", "name:\u00a0r07 "},
		{"64MB", "64 MB"}, {"64MB", "64\u202fMB"}, {"200kB", "200KB"}, {"62.5%", "62,5 %"}, {"level: error, format: json", "level: Error, format: JSON"},
		{"grace: 5s", "grace: \"5s \""}, {"grace: 5s", "grace: 5 seconds"}, {"30m", "30min"}, {"30m", "30 Min."}, {"2h", "2 hours"}, {"90s", "1 min 30 s"}, {"90s", "1 m 30 s"},
		{"min_healthy", "min-healthy"}, {"[charging]", "[Charging]"}, {"mode: hold", "mode: Hold"}, {"dirslot", "DirSlot"},
		{"      - name: nav", "      – name: nav"}, {"http: http://127.0.0.1:8080/ok", "http: “http://127.0.0.1:8080/ok”"}, {"  ", "\t"}, {"\n", "\r\n"}, {"\n", "\r"},
	} {
		typed := strings.ReplaceAll(clean, c[0], c[1])
		require.NotEqual(t, clean, typed, c[0])
		require.Equal(t, want, load(typed), c[1])
	}
}

// An ambiguous value is an error that shows the line, the reason and what to write.
func TestAmbiguousValuesAreRejected(t *testing.T) {
	for text, wants := range map[string][]string{
		"components: {app: {grace: 5}}":               {":2:27:", `"5" has no unit: write 5s for seconds`, "\n    2 | components: {app: {grace: 5}}\n      | " + strings.Repeat(" ", 26) + "^"},
		"components: {app: {min_healthy: 5M}}":        {":2:33:", "may be minutes or months: write 5m"},
		"reserve: 64M":                                {":2:10:", "write 64MB (thousands) or 64MiB"},
		"reserve: 1,500 kB":                           {":2:10:", "write the number without a comma"},
		"transfer: {max_rate: {up: 2mb}}":             {":2:27:", "may mean bits: write the size in bytes"},
		"reserve: 200KiB/s":                           {":2:10:", "is a rate: write a size, such as 200KiB"},
		"store: {high: 62,5%}":                        {":2:18:", "an unquoted comma splits the value", "a point, as in 1.5%", "store: {high: 62,5%}\n"},
		"listen:\n  gosip: \":1\"":                    {":3:3:", `unknown field "gosip"; did you mean gossip?`},
		"base: true\nBase: false":                     {":3:1:", `key "base" appears twice`},
		"base: maybe":                                 {":2:7:", `expected true or false, got "maybe"`},
		"components: {app: {run: bin/nav --safe}}":    {":2:25:", "expected a list", "write [bin/nav, --safe]"},
		"name: \"r07”":                                {":2:7:", `the line has a typographic quote: write "`},
		"name：r07":                                    {":2:1:", "the line has a full-width colon: write : and a space"},
		"log:\n  level: info\n\tformat: text":         {":4:1:", "indented by a tab: write spaces"},
		"swarm: J\xf6rg":                              {":2:9:", "save the file as UTF-8"},
		"listen: {gossip: \":1\", \"\": }":            {":2:24:", `unknown field ""`},
		"base: maybe\nreserve: much":                  {":2:7:", ":3:10:"}, // all errors at once
		"profile: moon":                               {"robot.yaml:2:1: profile \"moon\": expected lan, mesh, narrow or local"},
		"listen: {bulk: 7947}":                        {":2:10:", `expected HOST:PORT or :PORT; use ":7947"`},
		"name: R07":                                   {":2:1:", "use r07"},
		"components: {a: {}, app: {gate: {mode: x}}}": {":2:34:", `gate.mode "x": expected permit, hold or none`},
		"components: {app: {probes: [{name: a, file: b}, {name: c}]}}": {":2:49:", `probe 2 ("c")`},
	} {
		file := filepath.Join(t.TempDir(), "robot.yaml")
		require.NoError(t, os.WriteFile(file, []byte("dir: /x\n"+text+"\n"), 0o600))
		_, err := Load(file, nil)
		require.ErrorIs(t, err, ErrConfig, text)
		for _, want := range wants {
			require.ErrorContains(t, err, want, text)
		}
	}
}

// An error in a value from the environment names the variable, not a line of the file.
func TestEnvironmentErrorNamesTheVariable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte("dir: /x\nprofile: lan\nstore: {high: 50%}\n"), 0o600))
	_, err := Load(file, []string{"STARLING_PROFILE=moon", "STARLING_STORE_LOW=60%"})
	_, bad := Load(file, []string{"STARLING_BASE=perhaps"})
	require.ErrorContains(t, bad, `STARLING_BASE: expected true or false, got "perhaps"`)
	for _, yes := range []string{"1", "t", "True", "yes", "ON"} {
		c, err := Load(file, []string{"STARLING_BASE=" + yes, "STARLING_PROFILE=Mesh", "STARLING_RESERVE=64 MB"})
		require.NoError(t, err, yes)
		require.True(t, c.Base)
		require.Equal(t, "mesh", c.Profile)
		require.Equal(t, Bytes(64e6), c.Reserve)
	}
	require.EqualError(t, err, "config: STARLING_PROFILE: profile \"moon\": expected lan, mesh, narrow or local\nconfig: STARLING_STORE_LOW: store: \"low\" must be below \"high\"")
}

// A program may run the starling command, which loads the node's configuration.
func TestAProgramsVariablesDoNotChangeTheConfiguration(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte("dir: /x\nswarm: yard\n"), 0o600))
	env := []string{"STARLING_ROBOT=r07", "STARLING_SWARM=yard", "STARLING_LABELS=site=north", "STARLING_LABEL_SITE=north", "STARLING_SETTINGS=/x/s.json"}
	want, err := Load(file, nil)
	require.NoError(t, err)
	got, err := Load(file, env)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Empty(t, unusedVariables(env))
}
