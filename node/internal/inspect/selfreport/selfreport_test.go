package selfreport

import (
	"math"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

func held(pieces, from, to int) Held {
	h := Held{manifest.NewBitmap(pieces), pieces}
	for p := from; p < to; p++ {
		h.Have = h.Have.With(p)
	}
	return h
}

func TestPartsEncodeDownloadProgress(t *testing.T) {
	rest := func(s string) string { return s + strings.Repeat("0", MaxParts-len(s)) }
	for _, c := range []struct {
		name, want  string
		image, pack Held
	}{
		{"no image", "", Held{}, Held{}},
		{"few pieces", "09900", held(5, 1, 3), Held{}},
		{"all", strings.Repeat("9", 64), held(517, 0, 517), Held{}},
		{"one of many is not nothing", rest("1"), held(6400, 0, 1), Held{}},
		{"all but one is not all", rest("98"), held(6400, 0, 199), Held{}},
		{"half a pack", "9800", held(4, 0, 1), held(2, 0, 1)},
		{"a whole pack is not the image", "88", held(2, 0, 0), held(100, 0, 100)},
	} {
		require.Equal(t, c.want, Parts(c.image, c.pack), c.name)
	}
}

// excessive returns a View that exceeds every limit.
func excessive(long string) *View {
	v := &View{Format: format, Reachable: math.MaxUint16, Free: math.MaxUint64, Disk: math.MaxUint64}
	for i := range 40 {
		v.Links = append(v.Links, Link{Member: member.Index(i / 2), RoundTripMicros: math.MaxUint32 - uint32(2*i)})
	}
	v.Links[0].Up, v.Links[0].Down = math.MaxUint64, 1
	for range maxPrograms + 1 {
		probes := append(slices.Repeat([]Probe{{Name: long, Result: Passes, Text: long, Age: math.MaxUint32}}, maxProbes), Probe{Name: "last", Result: Fails})
		v.Programs = append(v.Programs, Program{Component: long, Running: long, Lock: long, Version: long, Probes: probes, Pieces: 99, Parts: strings.Repeat("9", 64)})
	}
	v.Metrics = append([]Metric{{Value: math.NaN()}, {Value: math.Inf(-1)}}, slices.Repeat([]Metric{{Name: long, Value: 0.1, Age: math.MaxUint32}}, 70)...)
	return v
}

func TestBoundKeepsTheMostRelevantEntries(t *testing.T) {
	v := excessive(strings.Repeat("x", 500))
	v.Bound()
	v, err := Parse(v.Encode())
	require.NoError(t, err)
	require.Len(t, v.Links, MaxLinks)
	require.Equal(t, []member.Index{0, 19, 18}, []member.Index{v.Links[0].Member, v.Links[1].Member, v.Links[2].Member}, "the busiest, then the nearest")
	require.Equal(t, "last", v.Programs[0].Probes[0].Name)
}

func TestInvalidViewsAreRefused(t *testing.T) {
	for name, p := range map[string]Program{
		"phase":        {Phase: 200},
		"result":       {Probes: []Probe{{Result: 3}}},
		"no digits":    {Pieces: 3, Parts: "9x9"},
		"other length": {Pieces: 3, Parts: "99"},
		"pieces":       {Pieces: math.MaxUint16, Parts: strings.Repeat("9", 64)},
	} {
		_, err := Parse((&View{Format: format, Programs: []Program{p}}).Encode())
		require.Error(t, err, name)
	}
	_, err := Parse(excessive(strings.Repeat("x", 500)).Encode())
	require.Error(t, err, "too long")
}

func FuzzParse(f *testing.F) {
	seed := excessive("a\x1b[2J\n\u202e")
	_, err := Parse(seed.Encode())
	require.NoError(f, err)
	f.Add(seed.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		v, err := Parse(data)
		if err != nil {
			return
		}
		require.True(t, len(v.Links) <= MaxLinks && len(v.Programs) <= maxPrograms && len(v.Metrics) <= maxMetrics && v.Free <= v.Disk && v.Disk <= maxCount)
		all := ""
		for _, p := range v.Programs {
			require.LessOrEqual(t, len(p.Probes), maxProbes)
			all += p.Component + p.Running + p.Lock + p.Version + p.Parts + p.Phase.String()
			for _, x := range p.Probes {
				all += x.Name + x.Text + x.Result.String()
			}
		}
		for _, m := range v.Metrics {
			all += m.Name
			require.False(t, math.IsNaN(m.Value) || math.IsInf(m.Value, 0))
		}
		for _, l := range v.Links {
			require.LessOrEqual(t, max(l.Up, l.Down), uint64(maxCount))
		}
		require.False(t, strings.ContainsFunc(all, func(r rune) bool { return !unicode.IsPrint(r) }), "%q", all)
	})
}
