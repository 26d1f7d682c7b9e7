package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A probe that can never succeed would roll back every release, so Check reports it in advance.
func TestProbesThatCanNeverSucceed(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	program, text, file := filepath.Join(dir, "check"), filepath.Join(dir, "text"), filepath.Join(dir, "robot.yaml")
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700))
	require.NoError(t, os.WriteFile(text, nil, 0o600))
	check := func(probe string) ([]string, error) {
		require.NoError(t, os.WriteFile(file, []byte("dir: state\ncomponents:\n  app:\n    probes:\n      - {name: a, "+strings.ReplaceAll(probe, "DIR", dir)+"}\n"), 0o600))
		_, notes, err := Check(file, nil)
		return notes, err
	}
	for probe, want := range map[string]string{
		`http: "127.0.0.1:8080/healthz"`:         "use http://127.0.0.1:8080/healthz",
		`http: "localhost:8080/healthz"`:         "use http://localhost:8080/healthz",
		`http: ":8080/healthz"`:                  "use http://127.0.0.1:8080/healthz",
		`http: /healthz`:                         "is not a valid HTTP URL",
		`http: "http:/127.0.0.1/x"`:              "is not a valid HTTP URL",
		`http: "ftp://127.0.0.1/x"`:              "is not a valid HTTP URL",
		`http: "http://127.0.0.1:80800/x"`:       "is not a valid HTTP URL",
		`http: "http://127.0.0.1/", contains: x`: `"contains" and "max_age" require the key "file"`,
		`exec: [DIR/check], max_age: 3s`:         `"contains" and "max_age" require the key "file"`,
		`exec: [DIR/nothing]`:                    "no such file or directory: install the program, or add it to the release and use ./nothing",
		`exec: [DIR/check --quick]`:              "a command is a list of arguments: use [DIR/check, --quick]",
		`exec: ["sh http://x/y"]`:                "use [sh, http://x/y]",
		`exec: [./check --quick]`:                "use [./check, --quick]",
		`exec: [DIR/text]`:                       "chmod +x DIR/text",
		`exec: [DIR]`:                            "is a directory",
		`exec: [no-such-program]`:                "use ./no-such-program if it is part of the release",
		`file: DIR/text/beat`:                    "DIR/text is not a directory",
		`file: DIR, contains: ok`:                `"contains" can only check a file`,
		`file: beat, max_age: -3s`:               "max_age is negative",
	} {
		_, err := check(probe)
		require.ErrorIs(t, err, ErrConfig, probe)
		require.ErrorContains(t, err, strings.ReplaceAll(want, "DIR", dir), probe)
		require.ErrorContains(t, err, "robot.yaml:5:", probe)
		require.ErrorContains(t, err, `components.app: probe "a" can never succeed`, probe)
		_, err = Load(file, nil)
		require.NoError(t, err, "a robot starts with it: what it runs goes on")
	}
	for probe, want := range map[string]string{
		`file: DIR/later/beat`:                "does not exist yet",
		`file: beat, every: 20m`:              "runs only once in a trial of 15m0s",
		`exec: [sh, -c, "true"], timeout: 1h`: "timeout 1h0m0s is not shorter than the trial (15m0s)",
	} {
		notes, err := check(probe)
		require.NoError(t, err, probe)
		require.Len(t, notes, 1, probe)
		require.Contains(t, notes[0], `warning: components.app: probe "a": `)
		require.Contains(t, notes[0], want)
	}
	notes, err := check(`file: DIR/later/beat, every: 20m, timeout: 1h`)
	require.NoError(t, err)
	require.Regexp(t, `"a": the directory of .*; with "every: 20m.*; timeout 1h`, notes[0], "no warning replaces another")
	for _, probe := range []string{
		`http: "http://127.0.0.1:8080/healthz"`, `http: "https://[::1]/"`, `http: "HTTP://nav.local"`, `exec: [sh, -c, "true"]`, `exec: [DIR/check]`, `exec: [./comes-later]`,
		`exec: [DIR/state/slots/app/current/check]`, `file: beat`, `file: DIR/beat`, `file: DIR`, `file: DIR/text, contains: ok, max_age: 3s`,
	} {
		notes, err := check(probe)
		require.NoError(t, err, probe)
		require.Empty(t, notes, probe)
	}
	require.NoError(t, os.WriteFile(file, []byte("dir: state\nbase: true\ncomponents: {app: {probes: [{name: a, http: x}]}}\n"), 0o600))
	_, _, err = Check(file, nil)
	require.NoError(t, err, "a computer without a program asks nothing of it")
}

func TestCheckWarnsAboutALauncherWithoutAProbe(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	for probes, warns := range map[string]bool{"": true, ", probes: [{name: a, file: beat}]": false} {
		require.NoError(t, os.WriteFile(file, []byte("dir: state\ncomponents: {app: {run: [sh, -c, ros2 launch nav.py]"+probes+"}}\n"), 0o600))
		_, notes, err := Check(file, nil)
		require.NoError(t, err)
		require.Equal(t, warns, strings.Contains(strings.Join(notes, "\n"), "ros2 launch keeps running"), notes)
	}
}
