package delta

import (
	"fmt"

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
		first := (&Segment{Runs: one}).bytes(k.m)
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
