// Package noise tells bytes that are not worth compressing, such as what is packed or encrypted
// already, from a sample: a compressor copies them twice before it gives up.
package noise

const (
	// The sample is so many runs of so many bytes, evenly spread.
	runs, runBytes = 64, 32
	sampleBytes    = runs * runBytes

	// Pearson's chi-squared of random bytes over 256 values has the mean 255 and the standard
	// deviation 22.6. The bounds are four of these away: bytes that are too even are a pattern.
	leastChiSquared, mostChiSquared = 165, 345
)

// Is reports whether data looks like random bytes. What is too short for a sample does not. It
// does not see that a long run of random bytes stands twice in data.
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
	return leastChiSquared*expected <= squares && squares <= mostChiSquared*expected
}
