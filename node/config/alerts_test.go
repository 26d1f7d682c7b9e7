package config

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func loadTelling(t *testing.T, text string, env ...string) (*Config, string, error) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "robot.yaml"), []byte("dir: state\n"+text+"\n"), 0o600))
	c, err := Load(filepath.Join(dir, "robot.yaml"), env)
	return c, dir, err
}

func TestAlerts(t *testing.T) {
	c, dir, err := loadTelling(t, `alerts: {command: [bin/page, a/b], disable: [Trust], ignore: [R07], silent_for: 30 min, battery_below: 20 %}`, "STARLING_ALERTS_DISK_ABOVE=80%", "STARLING_ALERTS_HELD_FOR=1h")
	require.NoError(t, err)
	require.Equal(t, Alerts{
		Command: []string{filepath.Join(dir, "bin/page"), "a/b"}, Disable: []string{"trust"}, Ignore: []string{"r07"},
		SilentFor: 30 * time.Minute, HeldFor: time.Hour, QuorumFor: 2 * time.Minute, BatteryBelow: 20, DiskAbove: 80, AskEvery: 5 * time.Minute, QuietTime: 5 * time.Minute,
	}, c.Alerts.WithDefaults())
}

func TestPrometheusIsSwitchedOn(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "prometheus: false": "", "prometheus: {enabled: no, listen: ':1'}": "",
		"prometheus:": "127.0.0.1:7949", "prometheus: true": "127.0.0.1:7949", "prometheus: on": "127.0.0.1:7949", "prometheus: {enabled: yes}": "127.0.0.1:7949", "prometheus:\n  listen: ':9100'": ":9100",
	} {
		c, _, err := loadTelling(t, text)
		require.NoError(t, err, text)
		if require.Equal(t, want != "", c.Scraped.Enabled, text); want != "" {
			require.Equal(t, want, c.Scraped.Address())
		}
	}
}

func TestMistakesInAlertsShowTheirLine(t *testing.T) {
	for text, want := range map[string]string{
		"alerts: {webhook: hook.test/a}":                 "starts with https://",
		"alerts: {webhook_format: irc}":                  "expected one of json, slack, discord, teams, ntfy",
		"alerts: {command: page me}":                     "write [page, me]",
		`alerts: {command: [""]}`:                        "first element is empty",
		"alerts: {disable: [batery]}":                    "expected one of silent, battery",
		"alerts: {ignore: [r01 r02]}":                    "expected a robot name",
		"alerts: {battery_below: 0.15}":                  "has no %",
		"alerts: {disk_above: 100%}":                     "below 100%",
		"alerts: {silent_for: 10}":                       "write",
		"alerts: {ask_every: 1000h}":                     "and 30 days",
		"alerts: {silent_fro: 1m}":                       "did you mean silent_for?",
		`alerts: {webhook_headers: {"Bad Name": value}}`: "expected a header name of letters",
		"prometheus: {listen: 9100}":                     "expected HOST:PORT",
		"prometheus: {port: 9100}":                       "unknown field",
		"prometheus: 127.0.0.1:9100":                     "prometheus: {listen:",
	} {
		_, _, err := loadTelling(t, text)
		require.ErrorIs(t, err, ErrConfig, text)
		require.ErrorContains(t, err, want, text)
		require.ErrorContains(t, err, "2 | "+text)
	}
}

func TestAlertExamplesInTheManualLoad(t *testing.T) {
	for _, name := range []string{"alerts.md", "prometheus.md"} {
		page, err := os.ReadFile("../../cmd/docs/guides/" + name)
		require.NoError(t, err)
		shown := regexp.MustCompile("(?s)```yaml\n((?:alerts|prometheus):.*?)```").FindAllStringSubmatch(string(page), -1)
		require.NotEmpty(t, shown, name)
		for _, m := range shown {
			_, _, err := loadTelling(t, m[1])
			require.NoError(t, err, name)
		}
	}
}
