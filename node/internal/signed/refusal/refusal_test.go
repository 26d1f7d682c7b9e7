package refusal

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func digest(n int) manifest.Digest { return manifest.Digest{byte(n), byte(n >> 8), 1} }

func example() *Set {
	return New().WithBlock(Block{Release: digest(1), Rollouts: 7, Genesis: digest(2), Signer: envelope.Key{3}}).
		WithThefts([]envelope.Key{{4}}, []Disowned{{"app", manifest.Ref{Version: "1.1", Counter: 2, Digest: digest(5)}}})
}

const formatOne = "a400010181a400582001000100000000000000000000000000000000000000000000000000000000000107025820020001000000000000" +
	"00000000000000000000000000000000000000000000000358200300000000000000000000000000000000000000000000000000000000" +
	"0000000281a20063617070018363312e310258200500010000000000000000000000000000000000000000000000000000000000038158" +
	"200400000000000000000000000000000000000000000000000000000000000000"

func TestFormatOneStaysReadable(t *testing.T) {
	require.Equal(t, formatOne, hex.EncodeToString(example().Encode()))
	s, err := Decode(example().Encode())
	require.NoError(t, err)
	require.Equal(t, example(), s)
}

func TestAFullSetDropsItsOldestEntriesAndStillOpens(t *testing.T) {
	s := New()
	var unknown []Disowned
	for n := range MaxEntries + 1 {
		s = s.WithBlock(Block{Release: digest(n), Rollouts: 1 << 60})
		unknown = append(unknown, Disowned{"a-component-with-a-very-long-name", manifest.Ref{Version: "a-version-with-a-very-long-name", Counter: 1 << 60, Digest: digest(n)}})
	}
	s, err := Decode(s.WithThefts(nil, unknown).Encode())
	require.NoError(t, err)
	for n, want := range map[int]bool{0: false, 1: true, MaxEntries: true} {
		_, blocked := s.BlockOf(digest(n))
		require.Equal(t, want, blocked)
		require.Equal(t, want, s.Disowns(digest(n)))
	}
}

// The Keeper writes the file, and wakes its subscribers, whenever it gets another pointer.
func TestAnUnchangedSetIsTheSame(t *testing.T) {
	s := example()
	require.Same(t, s, s.WithBlock(s.Blocks[0]))
	require.Same(t, s, s.WithoutBlocks(func(Block) bool { return false }))
	require.Same(t, s, s.WithoutDisowned(func(Disowned) bool { return false }))
	require.Same(t, s, s.WithRollouts(func(b Block) uint64 { return b.Rollouts }))
	require.Equal(t, []Block{{Release: digest(1), Rollouts: 9}}, s.WithBlock(Block{Release: digest(1), Rollouts: 9}).Blocks)
	require.Equal(t, example(), s)
}

func FuzzDecode(f *testing.F) {
	f.Add(example().Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := Decode(data); err == nil {
			require.Equal(t, data, s.Encode())
		}
	})
}
