package delta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A pack consists of exactly these parts:
//
//	head     8 bytes: "SPAK", format (4 bytes, big-endian)
//	frames   one zstd frame per segment, in the order of the index, no gaps
//	index    deterministic CBOR
//	tail     40 bytes: length of the index (8 bytes, big-endian), its SHA-256
//
// payload.go describes the content of a frame.

const (
	magic     = "SPAK"
	headBytes = 8
	tailBytes = 8 + manifest.DigestBytes
)

// An Index lists the segments of a pack.
type Index struct {
	Format uint `cbor:"0,keyasint"`
	// From and To are the manifest digests of the old and the new image.
	From manifest.Digest `cbor:"1,keyasint"`
	To   manifest.Digest `cbor:"2,keyasint"`
	// Segments produce disjoint chunks, in ascending order.
	Segments []Segment `cbor:"3,keyasint"`
}

// A Segment produces some chunks of the new image from some ranges of the old image.
type Segment struct {
	_ struct{} `cbor:",toarray"`
	// Runs lists the chunks that it produces, in ascending order. They total at most
	// MaxSegmentBytes.
	Runs []Run
	// Base lists the ranges of the old image's stream that it reads. They are ascending and
	// disjoint, and total at most MaxBaseBytes.
	Base   []Range
	Stored uint32 // length of its frame
	Raw    uint32 // decompressed length of the frame, at most MaxRawBytes
}

// A Run is the chunks First to First+Count-1 of a manifest.
type Run struct {
	_            struct{} `cbor:",toarray"`
	First, Count uint32
}

// A Range is a byte range of an image's stream.
type Range struct {
	_      struct{} `cbor:",toarray"`
	Offset uint64
	Bytes  uint32
}

// end returns the offset after r.
func (r Range) end() uint64 { return r.Offset + uint64(r.Bytes) }

// base returns the total length of the ranges of the old image that segment s reads.
func (s *Segment) base() int {
	return lists.Sum(s.Base, func(r Range) int { return int(r.Bytes) })
}

// bytes returns the total length of the chunks of m that s produces.
func (s *Segment) bytes(m *manifest.Manifest) (n int64) {
	for _, r := range s.Runs {
		for _, c := range m.Chunks[r.First : r.First+r.Count] {
			n += int64(c.Bytes)
		}
	}
	return n
}

// Encode returns the index's bytes.
func (x *Index) Encode() []byte { return canonical.Encode(x) }

// DecodeIndex parses and checks an index.
func DecodeIndex(data []byte) (*Index, error) {
	var x Index
	if err := canonical.DecodeFormat(data, MaxIndexBytes, "index of a delta pack", Format, &x); err != nil {
		return nil, err
	}
	if err := x.check(); err != nil {
		return nil, err
	}
	return &x, nil
}

// check returns the first problem in x that does not depend on the images.
func (x *Index) check() error {
	if x.Format != Format || x.From.IsZero() || x.To.IsZero() || x.From == x.To {
		return bad("the index has an invalid format (%d), old image (%s) or new image (%s)", x.Format, x.From.Short(), x.To.Short())
	}
	if len(x.Segments) > MaxSegments {
		return bad("%d segments, the limit is %d", len(x.Segments), MaxSegments)
	}
	next := uint64(0) // lowest chunk index allowed next
	for i := range x.Segments {
		s := &x.Segments[i]
		if len(s.Runs) == 0 || len(s.Runs) > MaxRuns || len(s.Base) > MaxRanges {
			return bad("segment %d has an invalid number of chunk ranges (%d) or of byte ranges in the old image (%d)", i, len(s.Runs), len(s.Base))
		}
		if s.Stored == 0 || s.Stored > MaxRawBytes || s.Raw == 0 || s.Raw > MaxRawBytes {
			return bad("segment %d has an invalid size: %d bytes compressed, %d bytes uncompressed", i, s.Stored, s.Raw)
		}
		for _, r := range s.Runs {
			if r.Count == 0 || uint64(r.First) < next {
				return bad("segment %d: the chunk range (start %d, length %d) is empty or out of order", i, r.First, r.Count)
			}
			next = uint64(r.First) + uint64(r.Count)
		}
		if err := s.checkBase(); err != nil {
			return fmt.Errorf("segment %d: %w", i, err)
		}
	}
	return nil
}

func (s *Segment) checkBase() error {
	sum, next := uint64(0), uint64(0)
	for _, r := range s.Base {
		if r.Bytes == 0 || r.Offset < next || r.end() < r.Offset {
			return bad("the byte range (offset %d, length %d) is empty or out of order", r.Offset, r.Bytes)
		}
		next = r.end()
		if sum += uint64(r.Bytes); sum > MaxBaseBytes {
			return bad("needs more than %d bytes of the old image", MaxBaseBytes)
		}
	}
	return nil
}

// fits checks index x against the manifests of the old and the new image. If x was built for a
// different pair of images, it returns ErrOther. If x refers to bytes or chunks that the images do
// not have, it returns ErrBad.
func (x *Index) fits(from, to *manifest.Manifest) error {
	if f, t := from.Digest(), to.Digest(); f != x.From || t != x.To {
		return fmt.Errorf("%w: it converts image %s to %s, but the update is from image %s to %s", ErrOther, x.From.Short(), x.To.Short(), f.Short(), t.Short())
	}
	old := uint64(from.Bytes())
	for i := range x.Segments {
		s := &x.Segments[i]
		last := s.Runs[len(s.Runs)-1]
		if uint64(last.First)+uint64(last.Count) > uint64(len(to.Chunks)) {
			return bad("segment %d produces chunks that the image does not have", i)
		}
		if n := s.bytes(to); n > MaxSegmentBytes {
			return bad("segment %d produces %d bytes, the limit is %d", i, n, MaxSegmentBytes)
		}
		if n := len(s.Base); n > 0 && s.Base[n-1].end() > old {
			return bad("segment %d needs bytes that the old image does not have", i)
		}
	}
	return nil
}

// A Pack is an open pack. It is safe for concurrent use if its reader is.
type Pack struct {
	r      io.ReaderAt
	index  *Index
	frames []int64 // where each segment's frame starts
}

// Open reads the index of the pack in the first size bytes of r. Errors wrap
// ErrNotPack, ErrBad or canonical.ErrFuture, or are those of r.
func Open(r io.ReaderAt, size int64) (*Pack, error) {
	head, tail := make([]byte, headBytes), make([]byte, tailBytes)
	if size < headBytes+tailBytes {
		return nil, fmt.Errorf("%w: the data has only %d bytes", ErrNotPack, size)
	}
	if err := readAt(r, head, 0); err != nil {
		return nil, err
	}
	if string(head[:len(magic)]) != magic {
		return nil, fmt.Errorf("%w: the data does not start with %q", ErrNotPack, magic)
	}
	switch f := binary.BigEndian.Uint32(head[len(magic):]); {
	case f > Format:
		return nil, fmt.Errorf("delta pack: %w: format %d, this version supports up to %d; update starling", canonical.ErrFuture, f, Format)
	case f == 0:
		return nil, bad("format 0")
	}
	if err := readAt(r, tail, size-tailBytes); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint64(tail)
	if n > MaxIndexBytes || int64(n) > size-headBytes-tailBytes {
		return nil, bad("the index is too large: %d bytes in a delta pack of %d bytes (the limit is %d bytes)", n, size, MaxIndexBytes)
	}
	data := make([]byte, n)
	if err := readAt(r, data, size-tailBytes-int64(n)); err != nil {
		return nil, err
	}
	if sum := manifest.Sum(data); string(sum[:]) != string(tail[8:]) {
		return nil, bad("the index is corrupt")
	}
	x, err := DecodeIndex(data)
	if err != nil {
		return nil, err
	}
	p := &Pack{r: r, index: x}
	at := int64(headBytes)
	for i := range x.Segments {
		p.frames = append(p.frames, at)
		at += int64(x.Segments[i].Stored)
	}
	if at != size-tailBytes-int64(n) {
		return nil, bad("the segments have %d bytes, but the index lists %d", size-tailBytes-int64(n)-headBytes, at-headBytes)
	}
	return p, nil
}

// Index returns the pack's index. The caller must not modify it.
func (p *Pack) Index() *Index { return p.index }

// readAt fills b from the given offset of r. If r ends before b is full, it returns ErrNotPack,
// because the pack is then shorter than its stated size.
func readAt(r io.ReaderAt, b []byte, at int64) error {
	n, err := r.ReadAt(b, at)
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%w: truncated after %d bytes", ErrNotPack, at+int64(n))
	}
	return fmt.Errorf("read delta pack: %w", err)
}
