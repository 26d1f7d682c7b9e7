package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim"
)

func TestMeasure(t *testing.T) {
	all := []phase{
		{12, "b", "staging"}, {10, "a", "fetching"}, {11, "a", "staging"}, {10.5, "b", "fetching"},
		{12, "a", "trial"}, {12.5, "b", "trial"}, {13, "a", "committed"}, {14, "b", "committed"}, {14.5, "b", "committed"},
		{15, "c", "fetching"}, {16, "c", "staging"}, {16.5, "c", "fetching"}, {17, "c", "staging"}, {18, "c", "trial"}, {20, "c", "committed"},
	}
	require.Equal(t, times{Fetched: 6, Canaries: 4, WaveBegins: 8, Committed: 10}, measure(all))
	require.Zero(t, measure(nil))
}

func TestPhaseOf(t *testing.T) {
	p, ok := phaseOf(netsim.Note{At: 3 * time.Second, Machine: "a", Kind: "phase", About: &netsim.NoteSubject{Phase: "staging", Release: "1.1"}}, "1.1")
	require.True(t, ok)
	require.Equal(t, phase{3, "a", "staging"}, p)
	_, ok = phaseOf(netsim.Note{Kind: "phase", About: &netsim.NoteSubject{Phase: "staging", Release: "1.0"}}, "1.1")
	require.False(t, ok)
}

func TestCalibrationAgainstADemoRun(t *testing.T) {
	slowtest.Skip(t)
	path := filepath.Join(t.TempDir(), "demo.json")
	data, err := json.Marshal(demo{Schema: "starling.demo/v1", Robots: 6, TotalSeconds: 30, Phases: []phase{{1, "r01", "fetching"}, {2, "r01", "staging"}}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, data, 0o600))
	code, out, errs := play(t, "beside", path, "--json")
	require.Zero(t, code, errs)
	var b comparison
	require.NoError(t, json.Unmarshal([]byte(out), &b))
	require.Equal(t, 1.0, b.Real.Fetched)
	s := b.Simulated
	require.Greater(t, s.Canaries, 1.0, "a healthy second, at least")
	require.Greater(t, s.WaveBegins, s.Canaries)
	require.Greater(t, s.Committed, s.WaveBegins)
	require.Greater(t, s.Committed, s.Fetched)

	require.NoError(t, os.WriteFile(path, []byte(`{"schema": "starling.status/v1"}`), 0o600))
	code, _, errs = play(t, "beside", path)
	require.Equal(t, exitUsage, code)
	require.Contains(t, errs, `is not the output of "starling demo --json"`)
}

func TestCalibrationNamesTheDifferingPart(t *testing.T) {
	run := []phase{{0.5, "a", "fetching"}, {0.6, "b", "fetching"}, {9, "a", "staging"}, {10.5, "b", "staging"}, {12, "a", "committed"}, {15.5, "b", "committed"}}
	at, whole := milestonesOf(run)
	require.True(t, whole)
	require.Equal(t, [numMilestones]float64{0, 0.5, 10.5, 15.5}, at)
	_, whole = milestonesOf(run[:5])
	require.False(t, whole)

	var b strings.Builder
	f := calibration{Parts: partsOf([][numMilestones]float64{at}, [][numMilestones]float64{{0, 2.5, 10.5, 15.5}}, nil)}
	require.NoError(t, f.text(&b))
	require.Regexp(t, `the start time differs by 2.0 s: .*\nthe transfer time differs by 2.0 s.*\n$`, b.String(), "though the two cancel")
	f.robots, f.simulatedRobots = robotsIn(run), 12
	require.NoError(t, f.text(&b))
	require.Contains(t, b.String(), "the real runs have 2 robots, the scenario has 12\n")

	parts := partsOf([][numMilestones]float64{at}, [][numMilestones]float64{at}, []float64{0.9, 0.7})
	require.Equal(t, part{Name: "start", Real: 0.7, Simulated: 0.5, Differs: true, least: 0.5, most: 0.9}, parts[0])
	require.NoError(t, (&calibration{Parts: parts}).text(&b))
	require.Contains(t, b.String(), "the start time differs by 0.2 s (real runs took 0.5 to 0.9 s): check")
	for _, p := range parts[1:] {
		require.Equal(t, p.Simulated, p.Real, "further starts are no part of %s", p.Name)
	}
}

func TestTrimmedMean(t *testing.T) {
	require.Equal(t, 3.0, trimmedMean([]float64{3}))
	require.Equal(t, 2.0, trimmedMean([]float64{90, 1, 2}))
	require.Equal(t, 4.5, trimmedMean([]float64{3, 7, 3, 90, 3, 7, 3, 7, 3, 1}), "two heaps, and one that is far off")
}

// TestMeasuredRunsAreChecked checks that the example in the help text is accepted and that invalid
// variations are rejected.
func TestMeasuredRunsAreChecked(t *testing.T) {
	help := calibrateCommand().Long
	example := help[strings.Index(help, `{"schema"`):]
	path := filepath.Join(t.TempDir(), "real.json")
	for _, c := range []struct{ right, bent, says string }{
		{"", "", ""},
		{"0.4,", "0,", ""},
		{"measured/v1", "demo/v1", `invalid schema "starling.demo/v1"`},
		{"0.45", "-0.45", "entry 2 of \"starts\": invalid time -0.45"},
		{"0.45", "null", "entry 2 of \"starts\": invalid time 0"},
		{"0.45", `"soon"`, "starts"},
		{"22.5", "1e300", "run 1: invalid time 1e+300"},
		{"staging", "stagign", `unknown phase "stagign"`},
		{"0.4,", "30,", "every robot must go from phase \"fetching\" to phase \"committed\""},
		{"committed", "trial", "every robot must go from phase \"fetching\" to phase \"committed\""},
	} {
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(example, c.right, c.bent, 1)), 0o600))
		if _, _, err := readMeasured(path); c.says == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.says)
		}
	}
}

func TestUnknownKeyInMeasuredRunsCausesAWarning(t *testing.T) {
	help := calibrateCommand().Long
	example := help[strings.Index(help, `{"schema"`):]
	path := filepath.Join(t.TempDir(), "real.json")
	for key, warns := range map[string]bool{"starts": false, "start": true} {
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(example, "starts", key, 1)), 0o600))
		_, _, errs := play(t, "beside", path, "--scenario", "none-such")
		require.Equal(t, warns, strings.Contains(errs, `ignoring unknown field "start"`), errs)
	}
}
