package config

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const measureKeys = `measure:
  every: 2 s
  sources:
    - name: nav
      http: http://127.0.0.1:9100/metrics
      pick:
        error_m: error_meters{planner="local"}
    - {name: odometry, file: odometry.json, max_age: 1h}
    - {name: motors, exec: [./motors, --all]}
  thresholds:
    - {metric: error_m, above: "0,5", below: -1, for: 30s, then: Fail}
    - {metric: disk_free_bytes, below: 2GiB}
    - {name: empty, metric: battery_percent, below: 15%}
    - {metric: errors, above: 0}
`

func TestMeasureParsesForRobotAndRelease(t *testing.T) {
	want := func(dir string) manifest.Measure {
		return manifest.Measure{Every: 2 * time.Second, Sources: []manifest.Source{
			{Name: "nav", HTTP: "http://127.0.0.1:9100/metrics", Pick: map[string]string{"error_m": `error_meters{planner="local"}`}},
			{Name: "odometry", File: filepath.Join(dir, "odometry.json"), MaxAge: time.Hour}, {Name: "motors", Exec: []string{dir + "/motors", "--all"}},
		}, Thresholds: []manifest.Threshold{
			{Metric: "error_m", Above: new(0.5), Below: new(-1.0), For: 30 * time.Second, Fails: true}, {Metric: "disk_free_bytes", Below: new(float64(2 << 30))},
			{Name: "empty", Metric: "battery_percent", Below: new(15.0)}, {Metric: "errors", Above: new(0.0)},
		}}
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "robot.yaml"), []byte("dir: node\n"+measureKeys), 0o600))
	c, err := Load(filepath.Join(dir, "robot.yaml"), nil)
	require.NoError(t, err)
	require.Equal(t, want(dir), c.Measure.Manifest())

	s, err := ParseRelease("release.yaml", []byte(measureKeys))
	require.NoError(t, err)
	data, err := s.Measure.Encode()
	require.NoError(t, err)
	m, err := manifest.ParseMeasure(data)
	require.NoError(t, err)
	require.Equal(t, want("."), m)
	data, err = s.Encode()
	require.NoError(t, err)
	require.JSONEq(t, "{}", string(data), "a build that knows no measure refuses settings with a further key")
}

func TestInvalidMeasureIsRejected(t *testing.T) {
	for keys, want := range map[string]string{
		`every: 1ms`:                                                   "expected 100ms or more",
		`sources: [{name: a}]`:                                         `exactly one of the keys "exec", "http" and "file"`,
		`sources: [{name: a, http: ":9100"}]`:                          "use http://127.0.0.1:9100",
		`sources: [{name: a, exec: [cat /sys/x]}]`:                     "use [cat, /sys/x]",
		`sources: [{name: a, file: f}, {name: a, file: g}]`:            "two sources are called",
		`sources: [{name: a, exec: [b], max_age: 1s}]`:                 "max_age applies only to a file source",
		`sources: [{name: a, file: f, pick: {m: "sum(x"}}]`:            "m: missing closing parenthesis",
		`thresholds: [{metric: m}]`:                                    `expected the key "metric", and "above" or "below"`,
		`thresholds: [{metric: m, above: hot}]`:                        "expected a number",
		`thresholds: [{metric: m, above: .nan}]`:                       "expected a number",
		`thresholds: [{metric: m, above: "1,500"}]`:                    "a thousands separator",
		`thresholds: [{metric: m, above: 0,5}]`:                        "with a point",
		`thresholds: [{metric: m, above: 1, below: 2}]`:                "swap their values",
		`thresholds: [{metric: m-1, above: 1}]`:                        "letters, digits and underscores",
		`thresholds: [{metric: m, above: 1, then: x}]`:                 `expected "alert" or "fail"`,
		`thresholds: [{metric: m, abvoe: 1}]`:                          "did you mean above?",
		`thresholds: [{metric: m, above: 1}, {metric: m, above: 1.0}]`: "a unique name",
	} {
		_, err := ParseRelease("release.yaml", []byte("measure:\n  "+keys+"\n"))
		require.ErrorContains(t, err, want, keys)
		require.ErrorContains(t, err, " 2 |", keys)
	}
}
