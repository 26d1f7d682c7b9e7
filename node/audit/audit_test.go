package audit

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// sample returns a segment of four records, with the offsets of their starts and of the segment's
// end.
func sample() (all []Record, data []byte, at []int) {
	var last manifest.Digest
	for i, name := range []string{"", "7/app", "g1/12", ""} {
		r := Record{Kind: Kind(i + 1), Time: time.UnixMilli(1780489920000 + int64(i)), Name: name, Data: bytes.Repeat([]byte{byte(i)}, 9*i)}
		all, at = append(all, r), append(at, len(data))
		data, last = Append(data, last, r)
	}
	return all, data, append(at, len(data))
}

// whole returns the number of records that end at or before offset.
func whole(at []int, offset int) int {
	n, _ := slices.BinarySearch(at, offset+1)
	return n - 1
}

func TestCutAtEveryByte(t *testing.T) {
	all, data, at := sample()
	for cut := range len(data) + 1 {
		got, _, unreadable := Parse(data[:cut])
		n := whole(at, cut)
		require.Equal(t, all[:n], append([]Record{}, got...), "cut at %d", cut)
		require.Equal(t, cut-at[n], unreadable, "cut at %d", cut)
	}
}

func TestEveryFlippedBitIsFound(t *testing.T) {
	_, data, at := sample()
	for bit := range 8 * len(data) {
		bad := bytes.Clone(data)
		bad[bit/8] ^= 1 << (bit % 8)
		got, _, unreadable := Parse(bad)
		require.Len(t, got, whole(at, bit/8), "bit %d", bit)
		require.Equal(t, len(data)-at[len(got)], unreadable, "bit %d", bit)
	}
}

func TestRecordsKeepTheirPlaces(t *testing.T) {
	_, data, at := sample()
	for name, order := range map[string][]int{"removed": {0, 2, 3}, "swapped": {0, 2, 1, 3}, "twice": {0, 0, 1}} {
		var bad []byte
		for _, i := range order {
			bad = append(bad, data[at[i]:at[i+1]]...)
		}
		got, _, unreadable := Parse(bad)
		require.Len(t, got, 1, name)
		require.Equal(t, len(bad)-at[1], unreadable, name)
	}
}

func FuzzParse(f *testing.F) {
	_, data, _ := sample()
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		all, want, unreadable := Parse(data)
		again, last := []byte{}, manifest.Digest{}
		for _, r := range all {
			again, last = Append(again, last, r)
		}
		require.True(t, bytes.Equal(data[:len(data)-unreadable], again))
		require.Equal(t, want, last)
	})
}
