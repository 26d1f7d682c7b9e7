package delta

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sort"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// newDecoder returns a decoder that limits its output to the largest valid frame. It starts no
// goroutine.
func newDecoder() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(MaxRawBytes), zstd.WithDecoderMaxWindow(MaxRawBytes), zstd.WithDecodeAllCapLimit(true))
}

// Applied is the result of Apply.
type Applied struct {
	Chunks  int   // reconstructed, verified and written
	Bytes   int64 // total size of those chunks
	Skipped int   // segments whose source bytes the old image lacks
}

// Apply uses the pack and the old image to reconstruct chunks of the new image, and writes them to
// the slot given as into. It writes only the chunks that the slot lacks. If a part of the old image
// cannot be read, the chunks that depend on that part stay missing. The slot verifies every chunk,
// so a wrong chunk is never written. Apply needs less than 32 MiB of memory.
//
// If the pack was built for a different pair of images, the error is ErrOther. If the pack produces
// wrong output, the error is ErrBad. Other errors come from the pack's reader, the slot or ctx.
// Chunks written before an error remain in the slot. If progress is not nil, it is called with the
// output bytes of the segments processed so far, and the total.
func (p *Pack) Apply(ctx context.Context, old Image, into Slot, progress func(done, total int64)) (Applied, error) {
	var a Applied
	m := into.Manifest()
	if err := p.index.fits(old.Manifest(), m); err != nil {
		return a, err
	}
	total, done := lists.Sum(p.index.Segments, func(s Segment) int64 { return s.bytes(m) }), int64(0)
	d, err := newDecoder()
	if err != nil {
		return a, fmt.Errorf("apply delta pack: %w", err)
	}
	defer d.Close()
	base, work := NewReader(old), &buffers{zstd: d}
	for i := range p.index.Segments {
		if ctx.Err() != nil {
			return a, context.Cause(ctx)
		}
		s := &p.index.Segments[i]
		if s.wanted(into) {
			if err := p.segment(i, base, into, work, &a); err != nil {
				return a, fmt.Errorf("segment %d: %w", i, err)
			}
		}
		if done += s.bytes(m); progress != nil {
			progress(done, total)
		}
	}
	return a, nil
}

// wanted reports whether the given slot lacks any chunk that segment s produces.
func (s *Segment) wanted(into Slot) bool {
	for _, r := range s.Runs {
		for n := r.First; n < r.First+r.Count; n++ {
			if !into.HasChunk(int(n)) {
				return true
			}
		}
	}
	return false
}

// buffers holds the memory that is reused for each segment.
type buffers struct {
	zstd                   *zstd.Decoder
	frame, raw, base, made []byte
}

// resized returns a slice of n bytes, reusing b if it is large enough.
func resized(b []byte, n int) []byte {
	if cap(b) < n {
		return make([]byte, n)
	}
	return b[:n]
}

// segment applies segment i.
func (p *Pack) segment(i int, old io.ReaderAt, into Slot, w *buffers, a *Applied) error {
	s := &p.index.Segments[i]
	w.base = resized(w.base, s.base())
	rest := w.base
	for _, r := range s.Base {
		if _, err := old.ReadAt(rest[:r.Bytes], int64(r.Offset)); err != nil {
			a.Skipped++
			return nil // the chunks will be fetched
		}
		rest = rest[r.Bytes:]
	}
	w.frame, w.made = resized(w.frame, int(s.Stored)), resized(w.made, int(s.bytes(into.Manifest())))
	if err := readAt(p.r, w.frame, p.frames[i]); err != nil {
		return err
	}
	w.raw = resized(w.raw, int(s.Raw))
	raw, err := w.zstd.DecodeAll(w.frame, w.raw[:0:s.Raw])
	if err != nil || len(raw) != int(s.Raw) {
		return bad("%d bytes decompress to %d bytes, but the index lists %d bytes: %v", s.Stored, len(raw), s.Raw, err)
	}
	if err := applyPayload(raw, w.base, w.made); err != nil {
		return err
	}
	return s.put(into, w.made, a)
}

// put writes the chunks that s has produced.
func (s *Segment) put(into Slot, made []byte, a *Applied) error {
	chunks := into.Manifest().Chunks
	for _, r := range s.Runs {
		for n := int(r.First); n < int(r.First+r.Count); n++ {
			data := made[:chunks[n].Bytes]
			made = made[len(data):]
			if into.HasChunk(n) {
				continue
			}
			err := into.WriteChunk(n, data)
			switch {
			case errors.Is(err, manifest.ErrDigest):
				return bad("chunk %d: %v", n, err)
			case err != nil:
				return err
			}
			a.Chunks++
			a.Bytes += int64(len(data))
		}
	}
	return nil
}

// A Reader reads the stream of an image through verified chunks, and caches the last chunk. It is
// not safe for concurrent use.
type Reader struct {
	img    Image
	m      *manifest.Manifest
	layout *manifest.Layout
	last   int // index of the chunk in buf, or -1
	buf    []byte
}

// NewReader returns a Reader for img.
func NewReader(img Image) *Reader {
	m := img.Manifest()
	return &Reader{img: img, m: m, layout: manifest.NewLayout(m), last: -1, buf: make([]byte, manifest.MaxChunkBytes)}
}

// ReadAt implements io.ReaderAt. Errors are those of the image, and io.EOF at the end
// of its stream.
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("read image: negative offset %d", off)
	}
	n := sort.Search(len(r.m.Chunks), func(n int) bool { return r.layout.Offset(n)+int64(r.m.Chunks[n].Bytes) > off })
	done := 0
	for ; done < len(p); n++ {
		if n == len(r.m.Chunks) {
			return done, io.EOF
		}
		if n != r.last {
			buf, err := r.img.ReadChunk(n, r.buf)
			if err != nil {
				r.last = -1
				return done, err
			}
			r.buf, r.last = buf, n
		}
		done += copy(p[done:], r.buf[off+int64(done)-r.layout.Offset(n):])
	}
	return done, nil
}
