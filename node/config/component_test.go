package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Timings that can never work are rejected, even if some of them are defaults. Otherwise every good
// release would be rolled back and blamed.
func TestImpossibleTimingsAreRejected(t *testing.T) {
	for yaml, want := range map[string]string{
		"app: {min_healthy: 20m}":                                         "healthy_deadline 15m0s (the default) must exceed min_healthy 20m0s",
		"app: {healthy_deadline: 10s}":                                    "healthy_deadline 10s must exceed min_healthy 1m0s (the default)",
		"app: {min_healthy: 100ms, healthy_deadline: 900ms}":              "must exceed min_healthy", // a trial counts whole seconds
		"app: {healthy_deadline: -1s}":                                    "must not be negative",
		"app: {probes: [{name: a, exec: [x], start_after: 20m}]}":         `probe "a": start_after 20m0s must be less than healthy_deadline 15m0s (the default)`,
		"app: {probes: [{name: a, exec: [x]}, {name: a, file: b}]}":       `two probes are called "a"`,
		"app: {run: [../other/run]}":                                      "expected a path inside the release",
		"{app: {unit: nav.service}, arm: {unit: nav.service}, other: {}}": "app and arm both use the unit nav.service",
		"app: {min_healthy: 2s, healthy_deadline: 3s}":                    "",
		"app: {healthy_deadline: 90s, run: [/usr/bin/nav]}":               "",
		"app: {}": "",
	} {
		file := filepath.Join(t.TempDir(), "robot.yaml")
		require.NoError(t, os.WriteFile(file, []byte("dir: state\ncomponents: "+map[bool]string{true: yaml, false: "{" + yaml + "}"}[yaml[0] == '{']+"\n"), 0o600))
		_, err := Load(file, nil)
		if want == "" {
			require.NoError(t, err, yaml)
		} else {
			require.ErrorContains(t, err, want, yaml)
			require.ErrorIs(t, err, ErrConfig)
		}
	}
}
