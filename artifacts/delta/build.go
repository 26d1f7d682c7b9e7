package delta

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// WorthPermille is the size limit for a segment of a pack, in thousandths of the bytes needed to
// transfer the segment's chunks without a pack. A larger segment is left out of the pack, because
// downloading the chunks directly costs little more and does not require the old image.
const WorthPermille = 700

// Stats describes the result of Build. A pack without segments is useless.
type Stats struct {
	Chunks  int   // distinct chunks of the new image that the old image lacks
	Missing int64 // total size of those chunks
	Wire    int64 // their transfer size without a pack
	Covered int64 // total size of the chunks that the pack produces
	Saved   int64 // transfer size of the covered chunks without a pack
	Pack    int64 // length of the pack
}

// Build writes to w a pack that produces the chunks of the new image, given as fresh, that the old
// image lacks. The same two images always give the same pack. Build uses half of the processors and
// at most about 300 MiB of memory. Content that resembles nothing in the old image is skipped
// quickly. progress may be nil.
//
// If the two images are identical, the error wraps ErrOther. Other errors come from the images or
// from w.
func Build(ctx context.Context, old, fresh Image, w io.Writer, progress func(done, total int64)) (Stats, error) {
	b := newBuilder(old, fresh, w)
	if b.index.From == b.index.To {
		return Stats{}, fmt.Errorf("%w: the old and the new image are the same (%s)", ErrOther, b.index.To.Short())
	}
	if err := b.write(binary.BigEndian.AppendUint32([]byte(magic), Format)); err != nil {
		return Stats{}, err
	}
	missing := missingChunks(old, fresh.Manifest())
	for _, n := range missing {
		b.stats.Chunks++
		b.stats.Missing += int64(b.m.Chunks[n].Bytes)
	}
	b.progress = progress
	for _, runs := range groupChunks(b.m, missing) {
		if ctx.Err() != nil {
			return b.stats, context.Cause(ctx)
		}
		if err := b.addPiece(runs); err != nil {
			return b.stats, err
		}
	}
	if err := b.flush(); err != nil {
		return b.stats, err
	}
	return b.stats, b.finish()
}

// missingChunks returns the indexes of the distinct chunks of manifest m that the old image does
// not have.
func missingChunks(old Image, m *manifest.Manifest) []int {
	has := map[manifest.Digest]bool{}
	for k, c := range old.Manifest().Chunks {
		if old.HasChunk(k) {
			has[c.Digest] = true
		}
	}
	var out []int
	for n, c := range m.Chunks {
		if !has[c.Digest] {
			has[c.Digest] = true
			out = append(out, n)
		}
	}
	return out
}

// groupChunks splits the given chunks into groups of about SegmentBytes each. Each group is a list
// of runs of consecutive chunks.
func groupChunks(m *manifest.Manifest, chunks []int) [][]Run {
	var out [][]Run
	var runs []Run
	size := 0
	for _, n := range chunks {
		if k := len(runs) - 1; k >= 0 && runs[k].First+runs[k].Count == uint32(n) {
			runs[k].Count++
		} else {
			runs = append(runs, Run{First: uint32(n), Count: 1})
		}
		if size += int(m.Chunks[n].Bytes); size >= SegmentBytes || len(runs) == MaxRuns {
			out, runs, size = append(out, runs), nil, 0
		}
	}
	if len(runs) > 0 {
		out = append(out, runs)
	}
	return out
}

// A builder holds the state of one call to Build. It reads the new image piece by piece, in order,
// and encodes the pieces as segments in parallel.
type builder struct {
	fresh     Image
	m         *manifest.Manifest
	layout    *manifest.Layout
	reference *reference
	w         io.Writer
	index     Index
	stats     Stats
	progress  func(done, total int64) // may be nil
	done      int64

	encoders []*encoder
	pending  []*piece // waiting to be encoded; all use the same window
	skipper  skipper
	buf      []byte
	end      int64 // expected end of the last piece in the reference
}

// A piece is a group of chunks of the new image that becomes one segment, or a few.
type piece struct {
	runs     []Run
	data     []byte // the concatenated chunks
	at       int64  // expected start in the reference
	win      *window
	segments []encodedSegment
	wire     int64 // transfer size of the chunks without a pack
}

func newBuilder(old, fresh Image, w io.Writer) *builder {
	m := fresh.Manifest()
	return &builder{
		fresh: fresh, m: m, layout: manifest.NewLayout(m), reference: newReference(old, m), w: w,
		index: Index{Format: Format, From: old.Manifest().Digest(), To: m.Digest()},
	}
}

func (b *builder) write(data []byte) error {
	b.stats.Pack += int64(len(data))
	if _, err := b.w.Write(data); err != nil {
		return fmt.Errorf("write delta pack: %w", err)
	}
	return nil
}

// addPiece queues the chunks in runs for encoding. If the old image contains nothing similar to
// these chunks, it skips them.
func (b *builder) addPiece(runs []Run) error {
	size := (&Segment{Runs: runs}).bytes(b.m)
	if b.skipper.shouldSkip(b.layout.Extents(int(runs[0].First))[0].Entry) {
		b.reportProgress(size, b.skipper.estimateWire(size))
		return nil
	}
	p := &piece{runs: runs, at: b.expectedStart(int(runs[0].First)), data: make([]byte, 0, size)}
	b.end = p.at + size
	for _, r := range runs {
		for n := int(r.First); n < int(r.First+r.Count); n++ {
			var err error
			if b.buf, err = b.fresh.ReadChunk(n, b.buf); err != nil {
				return fmt.Errorf("read the new image: %w", err)
			}
			p.data = append(p.data, b.buf...)
		}
	}
	if !b.reference.inWindow(p.at) {
		if err := b.flush(); err != nil {
			return err
		}
	}
	var err error
	if p.win, err = b.reference.windowAround(p.at); err != nil {
		return fmt.Errorf("read the old image: %w", err)
	}
	k, err := b.encoder(0)
	if err != nil {
		return err
	}
	if !p.win.hasSimilar(p.data, p.win.toWindow(p.at)) {
		wire := k.wireOf(p)
		b.skipper.missed(size, wire)
		b.reportProgress(size, wire)
		return nil
	}
	if b.pending = append(b.pending, p); len(b.pending) == pendingPieces {
		return b.flush()
	}
	return nil
}

// reportProgress counts processed bytes and reports the progress.
func (b *builder) reportProgress(size, wire int64) {
	b.stats.Wire += wire
	b.done += size
	if b.progress != nil {
		b.progress(b.done, b.stats.Missing)
	}
}

// encoder returns encoder i, creating it if necessary.
func (b *builder) encoder(i int) (*encoder, error) {
	for len(b.encoders) <= i {
		k, err := newEncoder(b.m, b.layout, b.reference)
		if err != nil {
			return nil, err
		}
		b.encoders = append(b.encoders, k)
	}
	return b.encoders[i], nil
}

// flush encodes all pending pieces and writes their segments in order.
func (b *builder) flush() error {
	if len(b.pending) == 0 {
		return nil
	}
	var all errgroup.Group
	next := atomic.Int64{}
	for i := range min(buildWidth(), len(b.pending)) {
		k, err := b.encoder(i)
		if err != nil {
			return errors.Join(err, all.Wait())
		}
		all.Go(func() error {
			for {
				n := int(next.Add(1)) - 1
				if n >= len(b.pending) {
					return nil
				}
				if err := k.encode(b.pending[n]); err != nil {
					return err
				}
			}
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	paid := false
	for _, p := range b.pending {
		paid = paid || len(p.segments) > 0
		for _, s := range p.segments {
			if len(b.index.Segments) == MaxSegments {
				break
			}
			b.stats.Covered += s.bytes(b.m)
			b.stats.Saved += s.wire
			b.index.Segments = append(b.index.Segments, s.Segment)
			if err := b.write(s.frame); err != nil {
				return err
			}
		}
		b.reportProgress(int64(len(p.data)), p.wire)
	}
	if last := b.pending[len(b.pending)-1]; paid {
		b.skipper.reset()
	} else {
		b.skipper.missed(int64(len(last.data)), last.wire)
	}
	b.pending = b.pending[:0]
	return nil
}

// expectedStart returns the position at which a match for chunk n is most likely. The position is
// relative to the reference, which is the searched part of the old image. If the old image has a
// file with the same name as the chunk's file, the position is the same offset in that old file.
// Otherwise it is the position at which the previous piece ended.
func (b *builder) expectedStart(n int) int64 {
	if at, ok := b.reference.sameFilePosition(b.m, b.layout, n); ok {
		return at
	}
	return b.end
}

// finish writes the index and the tail.
func (b *builder) finish() error {
	x := b.index.Encode()
	if len(x) > MaxIndexBytes {
		return fmt.Errorf("build delta pack: the index has %d bytes, the limit is %d", len(x), MaxIndexBytes)
	}
	sum := manifest.Sum(x)
	if err := b.write(x); err != nil {
		return err
	}
	return b.write(append(binary.BigEndian.AppendUint64(nil, uint64(len(x))), sum[:]...))
}
