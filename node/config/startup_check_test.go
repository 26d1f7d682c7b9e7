package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func configFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestCheckRefusesSlipsThatLoadTolerates(t *testing.T) {
	for _, c := range []struct{ text, variable, want string }{
		{"reserve: 64", "", `robot.yaml:2:1: reserve: "64"`},
		{"store: {high: 85}", "", "85%"},
		{"audit: {size: 10GiB, keep: 730d}", "", ""},
		{"store: {high: 1GiB, low: 75}", "", `store.low: "75"`},
		{"transfer: {max-rate: {up: 200}}", "", `transfer.max_rate.up: "200"`},
		{"", "STARLING_STORE_HIGH=85", "STARLING_STORE_HIGH: store.high"},
		{"", "STARLING_LISTEN_GOSIP=:1", "did you mean STARLING_LISTEN_GOSSIP?"},
		{"", "STARLING_TRANSFER_INTERFACES=wlan0", "has no effect"},
		{"reserve: 64B", "STARLING_COMPONENT=app", ""},
		{"reserve: 64", "STARLING_RESERVE=1.5GiB", ""},
		{"transfer: {max_rate: {up: 200B/s, down: 50_000}}", "STARLING_TRANSFER_MAX_RATE_PEER=2Mbit/s", ""},
	} {
		file, env := configFile(t, "dir: state\n"+c.text), []string{c.variable}
		loaded, err := Load(file, env)
		require.NoError(t, err, c)
		if _, _, err = Check(file, env); c.want == "" {
			require.NoError(t, err, c)
			continue
		}
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, loaded.Tolerated(), c.want)
	}
}
