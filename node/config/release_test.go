package config

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestSettingsOfARelease(t *testing.T) {
	s, err := ParseRelease("f.yaml", []byte("\ufeffEnv: {GAIN: 1.10, ID: 007, ON: True, none: }\r\nlimits: {memory: 64 MiB, cpu: 1.5}\r\nuser: 1000\r\ndevices: []\r\n"+
		"probes: [{name: fix, exec: [/only/on/robots], every: 30 sec}]\r\n"))
	require.NoError(t, err)
	require.Equal(t, manifest.Settings{
		Env: map[string]string{"GAIN": "1.10", "ID": "007", "ON": "True", "none": ""}, Limits: manifest.Limits{MemoryBytes: 64 << 20, CPUPercent: 150},
		User: "1000", Devices: []string{}, Probes: []manifest.Probe{{Name: "fix", Exec: []string{"/only/on/robots"}, Every: 30 * time.Second}},
	}, s)
	for text, want := range map[string]string{
		"limit: {}":                                  "did you mean limits?",
		"\nlimits: {memory: 512}":                    ":2:10: limits.memory: 512 bytes is too small",
		"limits: {cpu: 150}":                         "use 150%",
		"limits: {cpu: half}":                        "expected a number of cores",
		"env: [A=1]":                                 "NAME: value",
		"probes: [{name: a, http: ':80/x'}]":         "use http://127.0.0.1:80/x",
		"probes: [{name: a, exec: [./check --all]}]": "use [./check, --all]",
	} {
		_, err := ParseRelease("f.yaml", []byte(text))
		require.ErrorContains(t, err, want, text)
		require.ErrorContains(t, err, "f.yaml", text)
	}
}

func TestDriverOptionsCannotBypassReleaseLimits(t *testing.T) {
	path := filepath.Join(t.TempDir(), "robot.yaml")
	for text, want := range map[string]string{
		"service: {MemoryMax: 1G}":              `key "limits.memory" instead`,
		"container: {options: [--user, root]}":  `key "user" instead`,
		"service: {Restart: always}":            "remove this setting",
		"unit: nav.service, limits: {cpu: 50%}": "to set them for your own unit, use systemctl edit",
		"can: [atomic]":                         `requires driver "exec"`,
	} {
		require.NoError(t, os.WriteFile(path, []byte("dir: d\ncomponents:\n  app: {"+text+"}\n"), 0o644))
		_, err := Load(path, nil)
		require.ErrorContains(t, err, want, text)
	}
}
