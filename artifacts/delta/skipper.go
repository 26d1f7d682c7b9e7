package delta

const (
	// maxMisses is the number of consecutive pieces of a file that may be unlike the old image
	// before the builder starts to skip pieces. The number of skipped pieces then grows
	// exponentially.
	maxMisses = 4
	// maxSkipShift bounds the pieces that are skipped at once, as a power of two.
	maxSkipShift = 10

	// samples is the number of locations in a piece that are looked up to test for similarity with
	// the old image. sampleBytes is the number of positions tried at each location. similarPermille
	// is the share of locations that must match. A segment is worthwhile from about 300
	// thousandths.
	samples         = 128
	sampleBytes     = 32
	similarPermille = 100
)

// A skipper decides which pieces of the new image to skip without searching for matches. When
// consecutive pieces of a file yield no useful segment, it skips an exponentially growing number of
// that file's following pieces. Without it, building a pack would waste a minute per gigabyte on
// entirely new content, such as a retrained model.
type skipper struct {
	file               int // entry of the new manifest
	misses             int // consecutive pieces that gave no useful segment
	skip               int // pieces still to skip
	lastSize, lastWire int64
}

// shouldSkip reports whether to skip the next piece, which begins in the given file.
func (d *skipper) shouldSkip(file int) bool {
	if file != d.file {
		*d = skipper{file: file}
	}
	if d.skip == 0 {
		return false
	}
	d.skip--
	return true
}

// missed records a piece that gave no useful segment. size is the piece's length in bytes, and wire
// is the number of bytes needed to transfer it without a pack.
func (d *skipper) missed(size, wire int64) {
	d.lastSize, d.lastWire = size, wire
	if d.misses++; d.misses > maxMisses {
		d.skip = 1<<min(d.misses-maxMisses, maxSkipShift) - 1
	}
}

// reset stops the skipping of pieces and clears the count of misses. It is called after a piece has
// given a useful segment.
func (d *skipper) reset() { d.misses, d.skip = 0, 0 }

// estimateWire estimates the transfer size of a skipped piece from the last examined piece.
func (d *skipper) estimateWire(size int64) int64 { return size * d.lastWire / max(d.lastSize, 1) }

// hasSimilar reports whether the old bytes contain something similar to data. The parameter at is
// the position where a match is expected. Only samples of data are compared.
func (m *matcher) hasSimilar(data []byte, at int) bool {
	if len(data) < samples*sampleBytes {
		return true
	}
	found := 0
	for i := range samples {
		from := i * (len(data) - sampleBytes) / samples
		for k := from; k < from+sampleBytes; k++ {
			if _, n := m.find(data[k:], at+k); n >= minMatchBytes {
				found++
				break
			}
		}
	}
	return found*1000 >= samples*similarPermille
}
