package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

func TestOnlyKeysInTheFileOverrideTheRulesOfARelease(t *testing.T) {
	release, err := ParseRelease("starling-release.yaml", []byte("gate: {mode: Hold}\ngrace: 30s\nrestore_data: true\n"))
	require.NoError(t, err)
	require.Equal(t, "hold", release.Lock)
	for keys, want := range map[string]manifest.Settings{
		"":                                {Grace: 30 * time.Second, RestoreData: new(true)},
		"grace: 10s, restore_data: false": {Grace: 10 * time.Second, RestoreData: new(false)},
	} {
		text := []byte("dir: /var/lib/starling\ncomponents: {nav.v2: {" + keys + "}}\n")
		for range 2 { // the printed configuration means the same
			c, _, err := (&source{data: text}).load(yamlfile.Strict)
			require.NoError(t, err)
			comp := c.Components["nav.v2"]
			got := release.Narrow(comp.Settings())
			require.Equal(t, want, manifest.Settings{Grace: got.Grace, RestoreData: got.RestoreData}, "%s", text)
			text, err = c.Print()
			require.NoError(t, err)
		}
	}
}

func TestInvalidRulesOfAReleaseAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"gate: {mode: always}":             "expected permit or hold",
		"grace: 2h":                        "up to 1h",
		"beside: true\nrestore_data: true": "stop first",
	} {
		_, err := ParseRelease("starling-release.yaml", []byte(text))
		require.ErrorContains(t, err, want)
	}
}
