package series

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
)

var noon = time.Unix(1_800_000_000, 0)

func open(t *testing.T) *Store {
	s, err := Open(filepath.Join(t.TempDir(), "metrics"))
	require.NoError(t, err)
	return s
}

func median(t *testing.T, s *Store, name string, from, to time.Time) float64 {
	m, ok := Median(s.Between(name, from, to))
	require.True(t, ok)
	return m
}

func TestMedian(t *testing.T) {
	p := func(v float32, n uint32) Point { return Point{Median: v, Count: n} }
	for want, points := range map[float64][]Point{
		7: {p(7, 1)}, 2: {p(3, 1), p(1, 1), p(2, 1)}, 2.5: {p(4, 1), p(1, 1), p(3, 1), p(2, 1)}, 9: {p(1, 1), p(2, 1), p(9, 30)},
	} {
		got, ok := Median(points)
		require.True(t, ok)
		require.Equal(t, want, got)
	}
	_, ok := Median(nil)
	require.False(t, ok)
}

func TestMonthOfValuesIsBoundedAndSplitByRelease(t *testing.T) {
	s, now := open(t), noon
	switched := noon.Add(28*24*time.Hour + 1234*time.Second)
	for ; now.Before(noon.Add(30 * 24 * time.Hour)); now = now.Add(10 * time.Second) {
		release, value := "old", 1.0
		if now.After(switched) {
			release, value = "new", 2
		}
		if s.SetRunning(now, "app", manifest.Sum([]byte(release))) {
			continue
		}
		require.NoError(t, s.Add(now, "m", value))
		require.LessOrEqual(t, len(s.data.Series["m"].Points), maxPoints)
	}
	require.NoError(t, s.Save(now))
	s, err := Open(s.path)
	require.NoError(t, err)
	since := s.RunningSince(now, "app")
	require.WithinDuration(t, switched, since, 11*time.Second)
	before, after := Merge(s.Between("m", noon, since.Add(-time.Second))), Merge(s.Between("m", since, now))
	require.Equal(t, []float32{1, 1, 2, 2}, []float32{before.Min, before.Max, after.Min, after.Max})
	require.InDelta(t, Retention/(10*time.Second), before.Count+after.Count, 2*360)
	require.Len(t, s.Between("m", now.Add(-time.Minute), now), 6, "the last minutes are there value by value")
	info, err := os.Stat(s.path)
	require.NoError(t, err)
	require.Less(t, info.Size()*MaxSeries, int64(MaxFileBytes))
}

func TestMeasure(t *testing.T) {
	s := open(t)
	for minutes, value := range []float64{1, 1, 1, 1, 5, 5, 7, 7, 7} {
		require.NoError(t, s.Add(noon.Add(time.Duration(minutes)*time.Minute), "m", value))
	}
	now, since := noon.Add(8*time.Minute), noon.Add(4*time.Minute)
	words := func(m rollout.Measure) string { return fmt.Sprint(m.Now, " after ", m.Before) }
	require.Equal(t, "7 after 1", words(s.Measure("m", now, since, 2*time.Minute, true)))
	require.Equal(t, "7 after 1", words(s.Measure("m", now, since, time.Hour, true)), "what came before the release is not its")
	require.Equal(t, "7 after 3", words(s.Measure("m", now, noon, 0, false)), "a control's week ends with the span")
	require.Equal(t, "7 after 1", words(s.Measure("m", now.Add(time.Hour), since, time.Minute, true)), "it comes seldom")
	require.Equal(t, "<nil> after 5", words(s.Measure("m", now.Add(time.Hour), now.Add(time.Minute), time.Minute, true)), "the release has ended it")
	require.Equal(t, rollout.Measure{}, s.Measure("other", now, since, time.Hour, true))
}

func TestAFloodStaysWithinTheBound(t *testing.T) {
	s := open(t)
	for i := range 200_000 {
		require.NoError(t, s.Add(noon.Add(time.Duration(i)*10*time.Millisecond), "m", float64(i%7)))
		require.LessOrEqual(t, len(s.data.Series["m"].Points), maxPoints)
	}
	require.Equal(t, 3.0, median(t, s, "m", noon, noon.Add(time.Hour)))
}

func TestInvalidValuesAndExcessSeriesAreRefused(t *testing.T) {
	s := open(t)
	require.ErrorIs(t, s.Add(noon, "m", math.NaN()), ErrRefused)
	require.ErrorIs(t, s.Add(noon, "m", math.Inf(-1)), ErrRefused)
	require.ErrorIs(t, s.Add(noon, "no\x1b[0m", 1), ErrRefused)
	for i := range MaxSeries {
		require.NoError(t, s.Add(noon.Add(time.Duration(i)*time.Second), fmt.Sprint("m", i), 1))
	}
	require.ErrorContains(t, s.Add(noon.Add(time.Hour), "more", 1), "at most 64 metrics")
	require.NoError(t, s.Add(noon.Add(25*time.Hour), "more", 1))
	require.Empty(t, s.Between("m0", noon, noon.Add(time.Hour)), "the longest silent has made room")
	require.Len(t, s.Latest(), MaxSeries)
}

func TestABootIn1970KeepsTheHistory(t *testing.T) {
	s := open(t)
	require.NoError(t, s.Add(noon.Add(-time.Hour), "m", 1))
	require.NoError(t, s.Add(noon, "m", 1))
	require.NoError(t, s.Save(noon))
	s, err := Open(s.path)
	require.NoError(t, err)
	boot := time.Unix(20, 0)
	require.NoError(t, s.Add(boot.Add(time.Second), "m", 5))
	require.NoError(t, s.Save(boot.Add(time.Second)))
	require.Equal(t, 1.0, median(t, s, "m", boot.Add(-2*time.Hour), boot.Add(-59*time.Minute)))
	require.Equal(t, []Reading{{"m", 5, boot.Add(time.Second)}}, s.Latest())
}

func TestDamagedFileIsReportedAndReplaced(t *testing.T) {
	s := open(t)
	require.NoError(t, s.Add(noon, "m", 1))
	require.NoError(t, s.Save(noon))
	good, err := os.ReadFile(s.path)
	require.NoError(t, err)
	for i := range good {
		flipped := append([]byte(nil), good...)
		flipped[i] ^= 1
		for _, bad := range [][]byte{flipped, good[:i]} {
			require.NoError(t, os.WriteFile(s.path, bad, 0o600))
			s, err := Open(s.path)
			require.ErrorContains(t, err, "damaged")
			require.Empty(t, s.Latest())
			require.NoError(t, s.Add(noon, "m", 1))
		}
	}
}
