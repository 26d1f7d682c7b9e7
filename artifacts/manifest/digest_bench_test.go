package manifest_test

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// BenchmarkSum hashes a chunk, alternating with the standard library. The metric x-stdlib is the
// ratio of the times.
func BenchmarkSum(b *testing.B) {
	chunk := make([]byte, 64<<10)
	var ours, theirs time.Duration
	for b.Loop() {
		start := time.Now()
		manifest.Sum(chunk)
		half := time.Now()
		sha256.Sum256(chunk)
		ours, theirs = ours+half.Sub(start), theirs+time.Since(half)
	}
	b.ReportMetric(float64(b.N*len(chunk))/1e6/ours.Seconds(), "MB/s")
	b.ReportMetric(ours.Seconds()/theirs.Seconds(), "x-stdlib")
}
