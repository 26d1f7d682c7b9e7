package store

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A progress is the state that an Image and a Mem have in common.
type progress struct {
	mu         sync.Mutex // guards the fields below; never held across I/O
	heldChunks *heldChunks
	sealed     bool
}

// HasChunk reports whether chunk n of Manifest.Chunks is held.
func (p *progress) HasChunk(n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heldChunks.has(n)
}

// Have returns the complete pieces, indexed like Manifest.Pieces. The caller owns the result.
func (p *progress) Have() manifest.Bitmap {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heldChunks.have.Clone()
}

// Missing returns the number and the total size of the missing chunks.
func (p *progress) Missing() (chunks int, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heldChunks.chunks, p.heldChunks.bytes
}

// Complete reports whether every chunk is held. Symbolic links, empty files and final modes may
// still be missing until Seal.
func (p *progress) Complete() bool {
	chunks, _ := p.Missing()
	return chunks == 0
}

// Sealed reports whether Seal has succeeded, in this process or an earlier one, and no corruption
// was found since.
func (p *progress) Sealed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sealed
}

// A heldChunks tracks which chunks are held, and the totals derived from that. Its owner must
// synchronize access.
type heldChunks struct {
	m       *manifest.Manifest
	pieceOf []int32         // by chunk: the piece that contains it
	left    []int32         // by piece: the number of missing chunks
	held    manifest.Bitmap // held chunks
	have    manifest.Bitmap // complete pieces
	chunks  int             // missing
	bytes   int64           // missing
}

func newHeldChunks(m *manifest.Manifest) *heldChunks {
	pieces := m.Pieces()
	l := &heldChunks{
		m:       m,
		pieceOf: make([]int32, len(m.Chunks)),
		left:    make([]int32, len(pieces)),
		held:    manifest.NewBitmap(len(m.Chunks)),
		have:    manifest.NewBitmap(len(pieces)),
		chunks:  len(m.Chunks),
		bytes:   m.Bytes(),
	}
	for p, piece := range pieces {
		l.left[p] = int32(piece.Count)
		for n := piece.First; n < piece.First+piece.Count; n++ {
			l.pieceOf[n] = int32(p)
		}
	}
	return l
}

func (l *heldChunks) has(n int) bool { return l.held.Has(n) }

// add marks chunk n as held.
func (l *heldChunks) add(n int) {
	if l.held.Has(n) {
		return
	}
	l.held = l.held.With(n)
	l.chunks--
	l.bytes -= int64(l.m.Chunks[n].Bytes)
	p := int(l.pieceOf[n])
	if l.left[p]--; l.left[p] == 0 {
		l.have = l.have.With(p)
	}
}

// drop marks chunk n as missing, and reports whether it was held.
func (l *heldChunks) drop(n int) bool {
	if !l.held.Has(n) {
		return false
	}
	l.held = l.held.Without(n)
	l.chunks++
	l.bytes += int64(l.m.Chunks[n].Bytes)
	p := int(l.pieceOf[n])
	l.left[p]++
	l.have = l.have.Without(p)
	return true
}
