package main

import (
	"bytes"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
)

// TestSmoke runs small comparisons from the command line to the result table, with
// rate limits that do not need root. Building the member programs makes the first run slow.
func TestSmoke(t *testing.T) {
	var out bytes.Buffer
	args := []string{"-n", "1", "-scale", "64", "-own", "-systems", "starling,torrent", "-dir", t.TempDir(), "unlimited", "uplinks-4"}
	require.NoError(t, command(t.Context(), args, &out), out.String())
	for _, want := range []string{`unlimited: `, `starling +\d+\.\d\d s +-`, `torrent +\d+\.\d\d s +\d\.`} {
		require.Regexp(t, want, out.String())
	}
}

// TestRollout rolls out a small release to four robots that run whole nodes, timed from the
// operator's command.
func TestRollout(t *testing.T) {
	if err := canUseNetns(); err != nil {
		t.Skip(err)
	}
	var out bytes.Buffer
	args := []string{"-n", "1", "-scale", "16", "-systems", "nodes,torrent", "-dir", t.TempDir(), "rollout-4"}
	require.NoError(t, command(t.Context(), args, &out), out.String())
	for _, who := range []string{"nodes", "torrent"} {
		m := regexp.MustCompile(who + ` +(\d+\.\d\d) s +(\d+\.\d+) .* (\d+\.\d\d) +\d+\.\d\d +\d+ +`).FindStringSubmatch(out.String())
		require.NotNil(t, m, "%s: %s", who, out.String())
		bound, err := strconv.ParseFloat(m[2], 64)
		require.NoError(t, err)
		require.Greater(t, bound, 0.9, "nobody is faster than the links: %s", out.String())
		require.NotEqual(t, "0.00", m[3], "it costs processor time: %s", out.String())
	}
}

// TestCPUSecondsOf checks that /proc and getrusage report the same CPU time for this process.
func TestCPUSecondsOf(t *testing.T) {
	for peer.CPUSeconds() < 0.2 {
	}
	require.InDelta(t, peer.CPUSeconds(), peer.CPUSecondsOf(os.Getpid()), 0.1)
	require.Zero(t, peer.CPUSecondsOf(-1))
}

// TestDelta updates a small tree with every installed method. Each method verifies its own result.
func TestDelta(t *testing.T) {
	older, newer := filepath.Join(t.TempDir(), "tree"), filepath.Join(t.TempDir(), "tree")
	source, err := goSource(t.Context())
	require.NoError(t, err)
	for _, dir := range []string{older, newer} {
		require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join(source, "encoding"))))
	}
	for _, name := range []string{"gob/decode.go", "json/scanner.go", "xml/xml.go"} {
		text, err := os.ReadFile(filepath.Join(newer, name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(newer, name), append([]byte("// A line that is new.\n"), text...), 0o644))
	}
	var out bytes.Buffer
	require.NoError(t, command(t.Context(), []string{"-dir", t.TempDir(), "-old", older, "-new", newer, "delta"}, &out), out.String())
	row := func(way string) int64 {
		m := regexp.MustCompile(`(?m)^ +` + way + `  +(\d+) `).FindStringSubmatch(out.String())
		require.NotNil(t, m, "%s: %s", way, out.String())
		n, err := strconv.ParseInt(m[1], 10, 64)
		require.NoError(t, err)
		return n
	}
	chunks := row("starling, chunks")
	require.Less(t, row("starling, pack")*2, chunks, "%s", out.String())
	if _, err := exec.LookPath("zsync"); err != nil {
		t.Skip("the rest needs zsync")
	}
	require.Less(t, row("zsync -z"), row("zsync"), "%s", out.String())
}

func TestCommandRefuses(t *testing.T) {
	for name, args := range map[string][]string{
		"unknown case": {"nonsense"}, "no rounds": {"-n", "0"}, "scale": {"-scale", "0"}, "flag": {"-nonsense"},
		"unknown system": {"-systems", "nonsense"}, "bad pattern": {"link-["}, "no time": {"-limit", "0s"},
	} {
		t.Run(name, func(t *testing.T) { require.Error(t, command(t.Context(), args, &bytes.Buffer{})) })
	}
}

func TestLowerBoundIsTheSeedsUploadTime(t *testing.T) {
	s := setup{image: &image{size: 64 * mib}, fetchers: 4, uplink: 16 * mib}
	require.Equal(t, 4*time.Second, s.bound(), "the seed must send the file once")
	s.uplink = 0
	require.Zero(t, s.bound())
}

func TestTrimmedMean(t *testing.T) {
	require.Equal(t, 2.0, trimmedMean([]float64{90, 1, 1, 1, 1, 3, 3, 3, 3, 0}))
}

func TestMedian(t *testing.T) {
	require.Equal(t, 2.0, median([]float64{3, 1, 2}))
	require.Equal(t, 2.5, median([]float64{4, 1, 2, 3}))
	require.True(t, math.IsNaN(median([]float64{1, math.NaN(), 2})))
	require.Equal(t, "-", number(math.NaN(), 2))
	require.Equal(t, "1.50", number(1.5, 2))
}
