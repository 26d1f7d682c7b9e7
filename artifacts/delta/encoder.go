package delta

import (
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/internal/processors"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// maxEncoders bounds the memory of a build. An encoder uses about 50 MiB.
	maxEncoders = 4
	// pendingPieces is the largest number of pieces that are encoded as one batch.
	pendingPieces = 8
	// chunkSavePermille is the minimum saving for which a chunk is sent compressed; see packages
	// bundle and artifacts.
	chunkSavePermille = 50
)

// buildWidth returns the number of parallel encoders. It leaves half of the processors for serving
// images and for the user's own work.
func buildWidth() int { return min(max(1, processors.All/2), maxEncoders) }

// An encoder turns pieces into segments, one at a time.
type encoder struct {
	m           *manifest.Manifest // manifest of the new image
	layout      *manifest.Layout
	reference   *reference
	best, plain *zstd.Encoder // best compresses frames; plain estimates the transfer size of chunks
	packed      []byte
	next        int   // the chunk after the last drafted one
	end         int64 // position in the reference where that draft ended
}

// An encodedSegment is a segment that saves enough bytes to be included in the pack, together with
// its zstd frame.
type encodedSegment struct {
	Segment
	frame []byte
	wire  int64 // transfer size of its chunks without a pack
}

func newEncoder(m *manifest.Manifest, l *manifest.Layout, g *reference) (*encoder, error) {
	k := &encoder{m: m, layout: l, reference: g}
	var err error
	k.best, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false),
		zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(MaxRawBytes))
	if err == nil {
		k.plain, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
	}
	return k, err
}

// encode encodes p as segments, and keeps those that save enough bytes; see WorthPermille.
func (k *encoder) encode(p *piece) error {
	k.next, k.end = int(p.runs[0].First), p.at
	return k.segment(p, p.runs, p.data)
}

// segment encodes the chunks in runs as one segment. If that segment would refer to too much of the
// old image, it splits the chunks into two halves and encodes each half separately. Segments that
// save too few bytes are dropped.
func (k *encoder) segment(p *piece, runs []Run, data []byte) error {
	d, wire := k.draft(p.win, runs, data)
	ranges, base, ops, ok := d.base()
	if !ok {
		one, two := halves(runs)
		if two == nil {
			p.wire += wire
			return nil
		}
		first := int((&Segment{Runs: one}).bytes(k.m))
		if err := k.segment(p, one, data[:first]); err != nil {
			return err
		}
		return k.segment(p, two, data[first:])
	}
	p.wire += wire
	raw := appendPayload(nil, ops, base, data)
	frame := k.best.EncodeAll(raw, nil)
	if len(raw) > MaxRawBytes || int64(len(frame)) > wire*WorthPermille/1000 {
		return nil
	}
	made := make([]byte, len(data))
	if err := applyPayload(raw, base, made); err != nil || string(made) != string(data) {
		return fmt.Errorf("build delta pack: a segment of %d bytes does not reproduce its chunks; this is a bug: %v", len(made), err)
	}
	p.segments = append(p.segments, encodedSegment{Segment{Runs: runs, Base: ranges, Stored: uint32(len(frame)), Raw: uint32(len(raw))}, frame, wire})
	return nil
}

// draft searches the old image for matches to data, which holds the bytes of the chunks in runs.
// The result wire is the number of bytes needed to transfer these chunks without a pack.
func (k *encoder) draft(win *window, runs []Run, data []byte) (d *segmentDraft, wire int64) {
	d = &segmentDraft{win: win}
	for _, r := range runs {
		size := 0
		for n := int(r.First); n < int(r.First+r.Count); n++ {
			chunk := data[size : size+int(k.m.Chunks[n].Bytes)]
			wire += k.wire(chunk)
			size += len(chunk)
		}
		at := min(max(win.toWindow(k.expectedStart(int(r.First))), 0), len(win.old))
		ops := win.diff(data[:size], at)
		last := ops[len(ops)-1]
		k.next, k.end = int(r.First+r.Count), win.reference.starts[win.first]+int64(last.pos+last.add)
		d.ops = append(d.ops, ops...)
		data = data[size:]
	}
	return d, wire
}

// wire returns the transfer size of a chunk without a pack.
func (k *encoder) wire(chunk []byte) int64 {
	k.packed = k.plain.EncodeAll(chunk, k.packed[:0])
	if limit := len(chunk) - len(chunk)*chunkSavePermille/1000; len(k.packed) <= limit {
		return int64(len(k.packed))
	}
	return int64(len(chunk))
}

// wireOf returns the transfer size of the chunks of p without a pack.
func (k *encoder) wireOf(p *piece) (wire int64) {
	data := p.data
	for _, r := range p.runs {
		for _, c := range k.m.Chunks[r.First : r.First+r.Count] {
			wire += k.wire(data[:c.Bytes])
			data = data[c.Bytes:]
		}
	}
	return wire
}

// expectedStart returns the position in the reference (the searched part of the old image) at which
// a match for chunk n is most likely. If n directly follows the previous chunk, this is the
// position at which that chunk ended. Otherwise it is the same offset in the old file of the same
// name, if there is such a file.
func (k *encoder) expectedStart(n int) int64 {
	if n == k.next {
		return k.end
	}
	if at, ok := k.reference.sameFilePosition(k.m, k.layout, n); ok {
		return at
	}
	return k.end
}

// halves splits runs into two lists with about the same number of chunks. If runs holds a single
// chunk, the second list is nil.
func halves(runs []Run) (one, two []Run) {
	total := uint32(0)
	for _, r := range runs {
		total += r.Count
	}
	left := total / 2
	if left == 0 {
		return runs, nil
	}
	for _, r := range runs {
		n := min(left, r.Count)
		left -= n
		if n > 0 {
			one = append(one, Run{First: r.First, Count: n})
		}
		if n < r.Count {
			two = append(two, Run{First: r.First + n, Count: r.Count - n})
		}
	}
	return one, two
}

// A segmentDraft is an unfinished segment, whose ops still refer to a window.
type segmentDraft struct {
	ops []op
	win *window
}

// span is a range of a window that ops read.
type span struct{ from, to int }

// neededSpans returns the ranges of the window that ops read, in ascending order. It merges ranges
// that are at most gap bytes apart.
func neededSpans(ops []op, gap int) []span {
	var all []span
	for _, o := range ops {
		if o.add > 0 {
			all = append(all, span{o.pos, o.pos + o.add})
		}
	}
	slices.SortStableFunc(all, func(a, b span) int { return a.from - b.from })
	var out []span
	for _, s := range all {
		if k := len(out) - 1; k >= 0 && s.from <= out[k].to+gap {
			out[k].to = max(out[k].to, s.to)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// base selects the ranges of the old image that the draft needs, and returns them with their
// concatenated bytes in data. It also returns the draft's operations, with their positions
// converted from offsets in the window to offsets in data. If the ranges are too many or too large,
// ok is false.
func (d *segmentDraft) base() (ranges []Range, data []byte, ops []op, ok bool) {
	var spans []span
	for gap := 256; ; gap *= 4 {
		ranges, spans = nil, neededSpans(d.ops, gap)
		for _, s := range spans {
			ranges = d.win.ranges(ranges, s.from, s.to)
		}
		if len(ranges) <= MaxRanges {
			break
		}
		if gap > MaxBaseBytes { // the reference itself is too fragmented
			return nil, nil, nil, false
		}
	}
	starts := make([]int, len(spans)) // parallel to spans: offset in data
	for i, s := range spans {
		starts[i] = len(data)
		if len(data)+s.to-s.from > MaxBaseBytes {
			return nil, nil, nil, false
		}
		data = append(data, d.win.old[s.from:s.to]...)
	}
	at := 0
	for _, o := range d.ops {
		if o.add == 0 {
			o.pos = at
		} else {
			i, found := slices.BinarySearchFunc(spans, o.pos, func(s span, pos int) int { return s.from - pos })
			if !found {
				i--
			}
			o.pos += starts[i] - spans[i].from
		}
		at = o.pos + o.add
		ops = append(ops, o)
	}
	return ranges, data, ops, true
}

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
