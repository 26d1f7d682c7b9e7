package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Earlier releases accepted each of these files, and read it as equivalent to the file paired with
// it.
func TestLoadAcceptsWhatEarlierReleasesAccepted(t *testing.T) {
	const app = "components:\n  app:\n    "
	for text, same := range map[string]string{
		"name: a\n---\nname: b":         "name: a",
		"name: a\n...\nunknown: b":      "name: a",
		"name: True":                    "name: 'true'",
		"name: +5":                      "name: '5'",
		"name: \"a\u200b\"":             "name: a",
		"name: 'a'#b":                   "name: a",
		"name: !robot a":                "name: a",
		"name:\na":                      "name: a",
		"name: a\tb":                    "name: ab",
		"name: a # \x01\r\r\n":          "name: a",
		"log:\n  \tlevel: warn":         "log: {level: warn}",
		"reserve: 0x100000":             "reserve: 1MiB",
		"listen: {bulk: ':1\u200b'}":    "listen: {bulk: ':1'}",
		app + "limits: {tasks: 10.5}":   app + "limits: {tasks: 10}",
		app + "env: {A: b,C}":           app + "env: {A: b, C: ''}",
		app + "run: [scp, log, base:]":  app + "run: [scp, log, 'base:']",
		strings.Repeat("# note\n", 2e5): "",
	} {
		file := configFile(t, "dir: /x\n"+text+"\n")
		got, _, err := CheckRunnable(file, nil)
		require.NoError(t, err)
		want, err := Load(configFile(t, "dir: /x\n"+same), nil)
		require.NoError(t, err)
		require.Equal(t, string(format.Encode(want)), string(format.Encode(got)))
		_, _, err = Check(file, nil)
		require.ErrorIs(t, err, ErrConfig, same)
	}
}

func TestNamesAndStateOfEarlierReleasesAreKept(t *testing.T) {
	file := configFile(t, "dir: 010\nname: 010\ncomponents: {1.10: {env: {A: 010}}}\n")
	c, notes, err := Check(file, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"010", "010", "8"}, []string{filepath.Base(c.Dir), c.Name, c.FormerName()})
	require.Contains(t, c.Components, "1.10")
	require.Len(t, notes, 2)
	require.Contains(t, notes[1], `robot.yaml:2: earlier Starling versions read 010 as "8"`)

	former := filepath.Join(filepath.Dir(file), "8")
	require.NoError(t, os.MkdirAll(filepath.Join(former, "state", "1.1"), 0o700))
	c, err = Load(file, nil)
	require.NoError(t, err)
	require.Equal(t, former, c.Dir)
	require.Equal(t, Variables{"A": "010"}, c.Components["1.1"].Env)
	require.ErrorContains(t, c.Tolerated(), "is still in use")

	c, err = Load(configFile(t, "dir: x\nname: '010'\n"), nil)
	require.NoError(t, err)
	require.Empty(t, c.FormerName())
}

func TestLargeFileIsRefused(t *testing.T) {
	file := configFile(t, "")
	require.NoError(t, os.Truncate(file, 3<<30))
	_, err := Load(file, nil)
	require.ErrorIs(t, err, ErrConfig)
	require.ErrorContains(t, err, "too large")
}

func TestLoadDoesNotDropTextAfterWrongIndentation(t *testing.T) {
	_, err := Load(configFile(t, " dir: /x\nbase: true\n"), nil)
	require.ErrorContains(t, err, "check the indentation")
}
