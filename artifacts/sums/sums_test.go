package sums

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestAgainstStandardLibrary compares the digests with those of crypto/sha256. It covers zero to
// many parts, empty parts, whole and partial blocks, and lengths on both sides of the point where
// the padding needs another block.
func TestAgainstStandardLibrary(t *testing.T) {
	t.Run("the fastest", func(t *testing.T) { againstStandardLibrary(t, Of) })
	for _, k := range kernels {
		t.Run(fmt.Sprint(k.lanes, " lanes"), func(t *testing.T) { againstStandardLibrary(t, k.of) })
	}
}

func againstStandardLibrary(t *testing.T, of func([][]byte) [][sha256.Size]byte) {
	r := rand.New(rand.NewPCG(1, 2))
	data := make([]byte, 1<<20)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	lengths := []func() int{
		func() int { return r.IntN(130) },
		func() int { return sha256.BlockSize * r.IntN(5) },
		func() int { return r.IntN(200 << 10) },
	}
	for range 200 {
		parts := make([][]byte, r.IntN(20))
		for i := range parts {
			n := lengths[r.IntN(len(lengths))]()
			at := r.IntN(len(data) - n)
			parts[i] = data[at : at+n]
		}
		out := of(parts)
		require.Len(t, out, len(parts))
		for i, p := range parts {
			require.Equal(t, sha256.Sum256(p), out[i], "part %d of %d, of %d bytes", i, len(parts), len(p))
		}
	}
}

// BenchmarkOf hashes batches of chunks, alternating with the standard library. x-stdlib is the time
// as a multiple of the standard library's time.
func BenchmarkOf(b *testing.B) {
	for _, n := range []int{3, 6, 16} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var parts [][]byte
			for i := range n {
				parts = append(parts, make([]byte, []int{60, 90, 40, 110, 70, 30, 80}[i%7]<<10))
			}
			var ours, theirs time.Duration
			for b.Loop() {
				start := time.Now()
				Of(parts)
				half := time.Now()
				for _, p := range parts {
					sha256.Sum256(p)
				}
				ours, theirs = ours+half.Sub(start), theirs+time.Since(half)
			}
			b.ReportMetric(ours.Seconds()/theirs.Seconds(), "x-stdlib")
		})
	}
}
