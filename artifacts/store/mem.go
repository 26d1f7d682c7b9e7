package store

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Mem is an in-memory image that behaves like an Image, for tests and simulations. It is safe for
// concurrent use.
type Mem struct {
	m      *manifest.Manifest
	digest manifest.Digest

	progress                // its mutex also guards the fields below
	data     map[int][]byte // by index in Manifest.Chunks
	closed   bool
}

// NewMem returns an empty in-memory image for m. m must pass Check and must not be modified.
func NewMem(m *manifest.Manifest) *Mem {
	return &Mem{m: m, digest: m.Digest(), progress: progress{heldChunks: newHeldChunks(m)}, data: map[int][]byte{}}
}

// Manifest returns the image's manifest.
func (s *Mem) Manifest() *manifest.Manifest { return s.m }

// Digest returns the digest of the manifest.
func (s *Mem) Digest() manifest.Digest { return s.digest }

// WriteChunk is like [Image.WriteChunk]. It copies data.
func (s *Mem) WriteChunk(n int, data []byte) error {
	if n < 0 || n >= len(s.m.Chunks) {
		return fmt.Errorf("%w: chunk %d of %d", ErrNoChunk, n, len(s.m.Chunks))
	}
	if got := manifest.Sum(data); got != s.m.Chunks[n].Digest || len(data) != int(s.m.Chunks[n].Bytes) {
		return &DigestError{Chunk: n, Want: s.m.Chunks[n].Digest, Got: got}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	if !s.heldChunks.has(n) {
		s.data[n] = append([]byte(nil), data...)
		s.heldChunks.add(n)
	}
	return nil
}

// WriteRun is like [Image.WriteRun].
func (s *Mem) WriteRun(first int, data []byte) (held int, err error) {
	for _, part := range split(s.m, first, data) {
		if err := s.WriteChunk(first+held, part); err != nil {
			return held, err
		}
		held++
	}
	return held, nil
}

// ReadChunk is like [Image.ReadChunk].
func (s *Mem) ReadChunk(n int, buf []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	if !s.heldChunks.has(n) {
		return nil, fmt.Errorf("%w: chunk %d", ErrNotHeld, n)
	}
	if manifest.Sum(s.data[n]) != s.m.Chunks[n].Digest {
		s.heldChunks.drop(n)
		s.sealed = false
		return nil, fmt.Errorf("%w: chunk %d", ErrDamaged, n)
	}
	return append(buf[:0], s.data[n]...), nil
}

// ReadRun is like [Image.ReadRun].
func (s *Mem) ReadRun(first, end int, buf []byte) ([]byte, error) {
	buf = buf[:0]
	for n := first; n < end; n++ {
		data, err := s.ReadChunk(n, nil)
		if err != nil {
			return nil, err
		}
		buf = append(buf, data...)
	}
	return buf, nil
}

// Damage flips a bit in chunk n to simulate a failing disk. It returns ErrNotHeld if the chunk is
// missing.
func (s *Mem) Damage(n int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.heldChunks.has(n) {
		return fmt.Errorf("%w: chunk %d", ErrNotHeld, n)
	}
	s.data[n][len(s.data[n])/2] ^= 0x10
	return nil
}

// Flush does nothing, except that it returns ErrClosed after Close.
func (s *Mem) Flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	return nil
}

// Seal is like [Image.Seal].
func (s *Mem) Seal(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return ErrClosed
	case s.sealed:
		return nil
	case s.heldChunks.chunks > 0:
		return fmt.Errorf("%w: %d chunks (%d bytes in total) are missing", ErrIncomplete, s.heldChunks.chunks, s.heldChunks.bytes)
	}
	for n := range s.m.Chunks {
		if err := ctx.Err(); err != nil {
			return err
		}
		if manifest.Sum(s.data[n]) != s.m.Chunks[n].Digest {
			s.heldChunks.drop(n)
		}
	}
	if s.heldChunks.chunks > 0 {
		return fmt.Errorf("%w: %d chunks: download them again", ErrDamaged, s.heldChunks.chunks)
	}
	s.sealed = true
	return nil
}

// Close makes later reads and writes fail with ErrClosed. It may be called more than once.
func (s *Mem) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return nil
}
