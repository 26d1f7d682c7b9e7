package viewmodel

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// story returns one change per second, in each of which robot a makes some progress.
func story(seconds int) (all []*Change) {
	var before *Frame
	for i := range seconds {
		r := says("1.0", "fetching", "1.1")
		r.Progress, r.Reason = uint16(i), fmt.Sprint("step ", i/100)
		f := BuildFrame(lookAt(i, r, says("1.1", "committed", "1.1")), before)
		c := Diff(before, f)
		c.Events = DeriveEvents(before, f)
		all, before = append(all, c), f
	}
	return all
}

func historyOf(t *testing.T, limit int, changes []*Change) *History {
	h := NewHistory(limit)
	for _, c := range changes {
		require.NoError(t, h.Add(c))
	}
	return h
}

func progress(f *Frame) int { return int(f.Members[0].Programs[0].Progress) }

func TestHistoryReturnsTheFrameAtAnyTime(t *testing.T) {
	const seconds = 3*blockChanges + 7
	h := historyOf(t, 1<<20, story(seconds))
	require.Len(t, h.blocks, 3)
	for _, second := range []int{-5, 0, 1, blockChanges - 1, blockChanges, 2*blockChanges + 1, 3 * blockChanges, seconds - 1, seconds + 5} {
		next := min(max(second, 0), seconds-1)
		for f, err := range h.From(noon.Add(time.Duration(second)*time.Second + time.Millisecond)) {
			require.NoError(t, err)
			require.Equal(t, next, progress(f), "from %d", second)
			next++
		}
		require.Equal(t, seconds, next, "from %d", second)
	}

	found, total := h.Search("STEP a", "", noon.Add(1000*time.Second), 3)
	require.Equal(t, 10, total)
	require.Len(t, found, 3)
	require.Equal(t, "a is downloading 1.1: step 10", found[0].Text)

	points := h.Curves(2).Points
	require.LessOrEqual(t, len(points), maxPoints)
	require.Equal(t, noon, points[0].Time)
	require.WithinDuration(t, noon.Add(seconds*time.Second), points[len(points)-1].Time, 5*time.Second)
}

func TestAFullHistoryForgetsTheOldest(t *testing.T) {
	h := historyOf(t, 1, story(blockChanges+2))
	from, to := h.Span()
	require.Equal(t, []time.Time{noon.Add(blockChanges * time.Second), noon.Add((blockChanges + 1) * time.Second)}, []time.Time{from, to})
}

func TestCurvesSeparateCanariesFromOtherRobots(t *testing.T) {
	old := says("1.0", "committed", "1.0")
	l := lookAt(0, old, old, old, old, old)
	l.Own = map[string]*node.OwnView{}
	for name, v := range map[string]float64{"a": 9, "b": 1, "c": 2, "d": 6, "e": 100} {
		runs := map[bool]string{true: "1.1", false: "1.0"}[name == "a"]
		l.Own[name] = &node.OwnView{Programs: []node.OwnProgram{{Component: "app", Running: runs}}, Metrics: []node.MetricView{{Name: "error", Value: v}}}
	}
	l.Nodes.Nodes[4].State = "dead"
	first := Diff(nil, BuildFrame(l, nil))
	first.Forecast = &Forecast{Plan: "p"}
	c := historyOf(t, 1<<20, []*Change{first, {Time: noon, Forecast: &Forecast{Plan: "another"}}}).Curves(2)
	require.Equal(t, Groups{&Spread{1, 9, 9, 9}, &Spread{3, 1, 2, 6}}, c.Points[0].Metrics["error"])
	require.Equal(t, "p", c.Forecast.Plan)
}

// recorded returns a recording that was never closed, and its length after each change.
func recorded(t testing.TB, changes []*Change) (data []byte, ends []int) {
	var file bytes.Buffer
	r, err := NewRecorder(&file)
	require.NoError(t, err)
	for _, c := range changes {
		require.NoError(t, errors.Join(r.Add(c), r.Flush()))
		ends = append(ends, file.Len())
	}
	return file.Bytes(), ends
}

func read(data []byte) (changes []*Change, err error) {
	err = Read(bytes.NewReader(data), func(c *Change) error { changes = append(changes, c); return nil })
	return changes, err
}

func TestTruncatedRecordingKeepsFlushedChanges(t *testing.T) {
	all := story(6)
	data, ends := recorded(t, all)
	for cut, whole := ends[0], 0; cut <= len(data); cut++ {
		for whole < len(ends) && ends[whole] <= cut {
			whole++
		}
		got, err := read(data[:cut])
		require.ErrorIs(t, err, ErrTruncated)
		require.GreaterOrEqual(t, len(got), whole, "cut at %d", cut)
		require.Equal(t, all[:len(got)], got)
	}
}

func TestRecordingIsReadInCommonEncodings(t *testing.T) {
	data, _ := recorded(t, story(3))
	z, err := gzip.NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	text, err := io.ReadAll(z)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	for name, saved := range map[string][]byte{
		"unpacked": text, "on Windows": append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...), "with empty lines": append(bytes.Clone(text), "\n\n"...),
	} {
		got, err := read(saved)
		require.NoError(t, err, name)
		require.Equal(t, story(3), got, name)
	}
	for _, other := range []string{"", "\x1f\x8b", "PK\x03\x04", `{"schema": "starling.recording/v2"}`} {
		_, err := read([]byte(other))
		require.ErrorIs(t, err, ErrNotRecording, "%q", other)
	}
}

func FuzzRead(f *testing.F) {
	const head = `{"schema":"starling.recording/v1"}` + "\n"
	for _, line := range []string{`{"time":"2026-06-03T12:00:00Z"}`, `{"time":"2026-06-03T12:00:00Z","whole":true}`, `{"time":"2026-06-03T12:00:00Z","whole":true,"head":{"rollouts":[{}]},"members":[null]}`} {
		f.Add([]byte(head + line))
	}
	data, _ := recorded(f, story(3))
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		changes, _ := read(data) // the changes before an error must be valid
		for _, err := range historyOf(t, 1<<20, changes).From(time.Time{}) {
			require.NoError(t, err)
		}
	})
}

func TestRecordingResumesAfterAPowerCut(t *testing.T) {
	path := filepath.Join(t.TempDir(), "field.rec")
	data, ends := recorded(t, story(5))
	require.NoError(t, os.WriteFile(path, append(data[:ends[3]:ends[3]], make([]byte, 100_000)...), 0o600))
	f, err := Create(path)
	require.NoError(t, err)
	require.Equal(t, 3, progress(f.LastFrame))
	_, err = Create(path)
	require.ErrorIs(t, err, ErrInUse)

	ctx, stop := context.WithCancel(t.Context())
	nobody := &Watcher{Sockets: func() []string { return nil }}
	require.NoError(t, f.Record(ctx, nobody, func(*Change) error { stop(); return nil }))
	data, err = os.ReadFile(path)
	require.NoError(t, err)
	got, err := read(data)
	require.NoError(t, err)
	require.Equal(t, story(4), got[:4])
	require.Equal(t, "no data from this time on: the recording was stopped", got[4].Events[0].Text)
	require.Equal(t, "no node is running yet", got[5].Head.StaleReason)
}

func TestCreateDoesNotOverwriteOtherFiles(t *testing.T) {
	damaged, ends := recorded(t, story(3000))
	copy(damaged[ends[5]:], bytes.Repeat([]byte{0xff}, 20))
	for want, data := range map[error][]byte{ErrNotRecording: []byte("my notes\n"), ErrTruncated: damaged} {
		path := filepath.Join(t.TempDir(), "field.rec")
		require.NoError(t, os.WriteFile(path, data, 0o600))
		_, err := Create(path)
		require.ErrorIs(t, err, want)
		is, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, data, is)
		left, err := os.ReadDir(filepath.Dir(path))
		require.NoError(t, err)
		require.Len(t, left, 1)
	}
}
