package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/node"
)

// morning is a scenario with every kind of event that a recording contains.
const morning = `
name: morning
about: Four carts get a release; then the laptop leaves, and all lose their power.
duration: 8m
to_the_end: true
world: {profile: mesh}
fleet: [{name: cart, count: 4, radio: wifi-mesh, place: {line: {from: [0, 0], to: [90, 30]}}}]
operators: [{name: laptop, radio: wifi-mesh}]
metrics: [{name: speed_mps}]
releases: [{version: "1.0", size: 16KiB}, {version: "1.1", size: 512KiB}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%], brief: true}}
  - {after: done 1.1, halt: lunch}
  - {at: 5m, leave: laptop}
faults: [{at: 6m, pick: robots, power_cut: {restart: 20s}}]
`

func morningFiles(t *testing.T) (scenario, rec string) {
	dir := t.TempDir()
	scenario = filepath.Join(dir, "morning.yaml")
	require.NoError(t, os.WriteFile(scenario, []byte(morning), 0o644))
	return scenario, filepath.Join(dir, "morning.rec")
}

// readBack reads a recording and fails the test if it is incomplete.
func readBack(t *testing.T, path string) *viewmodel.History {
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	h := viewmodel.NewHistory(64 << 20)
	require.NoError(t, viewmodel.Read(f, h.Add))
	return h
}

func frameAt(t *testing.T, h *viewmodel.History, at time.Duration) *viewmodel.Frame {
	for f, err := range h.From(netsim.Start.Add(at)) {
		require.NoError(t, err)
		return f
	}
	require.FailNow(t, "no frame")
	return nil
}

func TestARecordingIsOpenedAndSearched(t *testing.T) {
	path, rec := morningFiles(t)
	code, _, errs := play(t, "run", path, "--record", rec)
	require.Zero(t, code, errs)
	require.True(t, strings.HasSuffix(errs, "starling ui "+rec+"\n"), errs)

	h := readBack(t, rec)
	_, end := h.Span()
	require.Equal(t, netsim.Start.Add(8*time.Minute), end)
	for query, want := range map[string]int{
		"story laptop: ship 1.1": 1, "story halt (lunch)": 1, "freeze frozen lunch": 1, "fault power cut cart-3": 1, "fault restarts": 4,
		"gap instead of laptop": 1, "gap no data from this time on": 1, "gap receiving after": 1,
	} {
		found, total := h.Search(query, "", end, 10)
		require.Equal(t, want, total, "%s: %v", query, found)
	}

	f := frameAt(t, h, 4*time.Minute+59*time.Second)
	require.True(t, f.Head.Simulated)
	require.Equal(t, "laptop", f.Head.SeenBy)
	require.Len(t, f.Head.Releases, 2)
	r := f.Rollout(1)
	require.Equal(t, []any{"done", 4, 4}, []any{r.Status, r.Robots, r.Run})
	require.NotEmpty(t, r.StagesBy, "a voter has told the course")
	require.NotEmpty(t, r.Next)
	shipped, _ := h.Search("story ship", "", end, 1)
	require.WithinDuration(t, shipped[0].Time, r.Started, 5*time.Second)
	require.Subset(t, f.Member("cart-4").Own.Metrics, []node.MetricView{{Name: "position_x_m", Value: 90}, {Name: "position_y_m", Value: 30}})
	require.Contains(t, f.Member("cart-1").Own.Metrics, node.MetricView{Name: "position_x_m"}, "the corner is a place too")
	require.Empty(t, f.Member("laptop").Own.Metrics, "it was given none")
	require.True(t, slices.ContainsFunc(h.Curves(1).Points, func(p viewmodel.Point) bool { return p.Run == 1 && p.Metrics["speed_mps"].New != nil }), "the canary alone")
	text, err := json.Marshal(f)
	require.NoError(t, err)
	require.NotContains(t, string(text), "null")

	require.Equal(t, "laptop is offline", frameAt(t, h, 5*time.Minute+50*time.Second).Member("laptop").OwnError)
	require.NotEmpty(t, frameAt(t, h, 6*time.Minute+10*time.Second).Head.StaleReason)

	var moving, resting int
	for f, err := range h.From(r.Started) {
		require.NoError(t, err)
		if f.Time.Before(r.Started.Add(10 * time.Second)) {
			moving++
		} else if at := f.Time.Sub(netsim.Start); at > 4*time.Minute && at < 5*time.Minute {
			resting++
		}
	}
	require.Greater(t, moving, 3, "frames in the first ten seconds of the rollout")
	require.Less(t, resting, 3, "frames in a minute in which nothing happens")
}

// If taking a snapshot has a side effect, this test fails for every seed. If only some seeds fail,
// the run depends on the memory addresses of its objects; see exact.Aside.
func TestARecordedRunIsTheSameRun(t *testing.T) {
	slowtest.Skip(t)
	e := exactEngine(t)
	path, file := morningFiles(t)
	s, err := open(path, io.Discard)
	require.NoError(t, err)
	for seed := s.Seed; seed < s.Seed+4; seed++ {
		plain, err := e.run(t.Context(), s, runOptions{seed: seed})
		require.NoError(t, err)
		require.NoError(t, os.RemoveAll(file))
		rec, err := newRecording(file)
		require.NoError(t, err)
		recorded, err := e.run(t.Context(), s, runOptions{seed: seed, record: rec})
		require.NoError(t, rec.end(&printer{}, err))
		require.True(t, recorded.Exact, recorded.Loose)
		require.Equal(t, plain.Digest, recorded.Digest, "seed %d", seed)
	}
	last, _ := readBack(t, file).Latest()
	require.Len(t, last.Members, 5)
}

func TestInterruptedRunKeepsItsRecording(t *testing.T) {
	slowtest.Skip(t)
	path, rec := morningFiles(t)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(morning, "8m", "7d", 1)), 0o644))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	code, _, errs := command(t, ctx, func(text string) {
		if strings.Contains(text, "of 1.1: completed") {
			stop()
		}
	}, "run", path, "-v", "--record", rec)
	require.Equal(t, exitInterrupted, code, errs)
	require.Contains(t, errs, "starling ui "+rec)
	last, _ := readBack(t, rec).Latest()
	require.NotNil(t, last.Rollout(1))
}

func TestInvalidRecordFlagFailsBeforeTheRun(t *testing.T) {
	path, rec := morningFiles(t)
	for want, args := range map[string][]string{
		"cannot write":                {"--record", filepath.Join(rec, "below.rec")},
		"not a regular file":          {"--record", filepath.Dir(rec)},
		"is an input of this command": {"--record", path},
		"requires a single run":       {"--record", rec, "--runs", "2"},
	} {
		code, out, errs := play(t, append([]string{"run", path}, args...)...)
		require.Equal(t, exitUsage, code, args)
		require.Contains(t, errs, want)
		require.Empty(t, out)
		require.NoFileExists(t, rec)
	}
}

func TestIncompleteRecordingIsAnError(t *testing.T) {
	_, rec := morningFiles(t)
	r, err := newRecording(rec)
	require.NoError(t, err)
	require.NoError(t, r.file.Close()) // makes further writes fail
	err = r.end(&printer{}, errRunsFailed)
	require.ErrorContains(t, err, "is incomplete")
	require.NotErrorIs(t, err, errRunsFailed, "or nothing would be printed")
}
