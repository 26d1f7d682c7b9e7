package manifest

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMeasureValidation(t *testing.T) {
	// largest returns a valid Measure that is at every limit.
	largest := func() *Measure {
		m := &Measure{Every: LeastEvery}
		for i := range MaxSources {
			m.Sources = append(m.Sources, Source{Name: strconv.Itoa(i), File: "f", MaxAge: 1, Pick: map[string]string{}})
		}
		for i := range MaxPicks {
			m.Sources[0].Pick[strconv.Itoa(i)] = "x"
		}
		for i := range MaxThresholds {
			m.Thresholds = append(m.Thresholds, Threshold{Name: strconv.Itoa(i), Metric: "m", Above: new(2.0), Below: new(1.0)})
		}
		return m
	}
	faults := func(m *Measure) (keys []string) {
		m.Check(func(at, _ string, _ ...any) { keys = append(keys, at) })
		return keys
	}
	require.Empty(t, faults(largest()))
	for i, c := range []struct {
		key    string
		change func(*Measure)
	}{
		{"", func(m *Measure) { m.Sources = append(m.Sources, Source{Name: "x", Exec: []string{"x"}}) }},
		{"", func(m *Measure) { m.Thresholds = append(m.Thresholds, Threshold{Metric: "x", Below: new(1.0)}) }},
		{"every", func(m *Measure) { m.Every-- }},
		{"sources/0/every", func(m *Measure) { m.Sources[0].Every = 1 }},
		{"sources/0", func(m *Measure) { m.Sources[0].Name = "" }},
		{"sources/0", func(m *Measure) { m.Sources[0].Exec = []string{"x"} }},
		{"sources/0", func(m *Measure) { m.Sources[0].Timeout = -1 }},
		{"sources/0", func(m *Measure) { m.Sources[0].MaxAge = -1 }},
		{"sources/1/name", func(m *Measure) { m.Sources[1].Name = "0" }},
		{"sources/0/max_age", func(m *Measure) { m.Sources[0].File, m.Sources[0].Exec = "", []string{"x"} }},
		{"sources/0/pick", func(m *Measure) { m.Sources[0].Pick["x"] = "x" }},
		{"thresholds/0", func(m *Measure) { m.Thresholds[0].Metric = "" }},
		{"thresholds/0", func(m *Measure) { m.Thresholds[0].Above, m.Thresholds[0].Below = nil, nil }},
		{"thresholds/0/name", func(m *Measure) { m.Thresholds[0].Name = "A B" }},
		{"thresholds/0/below", func(m *Measure) { m.Thresholds[0].Below = new(3.0) }},
		{"thresholds/0/for", func(m *Measure) { m.Thresholds[0].For = -1 }},
		{"thresholds/1", func(m *Measure) { m.Thresholds[1].Name = "0" }},
	} {
		m := largest()
		c.change(m)
		require.Equal(t, []string{c.key}, faults(m), "case %d", i)
	}
}
