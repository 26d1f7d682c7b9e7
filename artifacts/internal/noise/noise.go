// Package noise detects incompressible data, such as compressed or encrypted files, from a small
// sample. That is cheaper than trying a compressor, which copies the data twice before it gives up.
package noise

const (
	// The sample consists of evenly spaced runs of runBytes bytes.
	runs, runBytes = 64, 32
	sampleBytes    = runs * runBytes

	// For random bytes, Pearson's chi-squared statistic over 256 values has a mean of 255 and a
	// standard deviation of 22.6. The bounds are four standard deviations from the mean. The lower
	// bound exists because a distribution that is too even indicates a pattern.
	minChiSquared, maxChiSquared = 165, 345
)

// Is reports whether data looks like random bytes. It returns false if data is too short to sample.
// It does not detect a long random sequence that occurs twice in data.
func Is(data []byte) bool {
	if len(data) < 2*sampleBytes {
		return false
	}
	var counts [256]int
	for i := range runs {
		for _, b := range data[i*(len(data)-runBytes)/(runs-1):][:runBytes] {
			counts[b]++
		}
	}
	const expected = sampleBytes / len(counts)
	squares := 0
	for _, n := range counts {
		squares += (n - expected) * (n - expected)
	}
	return minChiSquared*expected <= squares && squares <= maxChiSquared*expected
}
