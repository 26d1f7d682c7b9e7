package bundle

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// MaxPacks is the maximum number of delta packs in one bundle. It equals the number of pack
// announcements (delta.Notice) that a node keeps.
const MaxPacks = 64

// A packEntry describes a delta pack in the bundle's index. The data section holds the pack's
// manifest, followed by the pack's uncompressed bytes. Open does not check the pack against the
// release. An invalid pack is skipped later, and the bundle works without it.
type packEntry struct {
	Notice   []byte `cbor:"0,keyasint"` // envelope of kind Delta; opaque to this package
	Manifest uint32 `cbor:"1,keyasint"` // length of the encoded manifest
	Bytes    uint64 `cbor:"2,keyasint"` // length of the pack's contents
}

// bytes returns the pack's length in the file.
func (e *packEntry) bytes() uint64 { return uint64(e.Manifest) + e.Bytes }

// checkPacks checks that the bundle format allows the packs in x, and that the packs fit in the
// data section whose length header h states.
func (x *index) checkPacks(h header) error {
	if len(x.Packs) > MaxPacks {
		return fmt.Errorf("%w: %d delta packs, the limit is %d", canonical.ErrTooLarge, len(x.Packs), MaxPacks)
	}
	if x.Format == plainFormat && len(x.Packs) > 0 || x.Format == packsFormat && len(x.Packs) == 0 {
		return fmt.Errorf("format %d is not valid for a file with %d delta packs", x.Format, len(x.Packs))
	}
	left := h.data
	for i := range x.Packs {
		e := &x.Packs[i]
		if len(e.Notice) > envelope.MaxBytes(envelope.Delta) || e.Manifest > manifest.MaxBytes {
			return fmt.Errorf("delta pack %d: %w", i, canonical.ErrTooLarge)
		}
		if e.Bytes > left || e.bytes() > left {
			return fmt.Errorf("delta pack %d is larger than the data section", i)
		}
		left -= e.bytes()
	}
	return nil
}

// A Pack is a delta pack in a bundle. It reconstructs an image of the release from an older image.
// It is valid until the bundle is closed.
type Pack struct {
	b     *Bundle
	n     int // index in the bundle
	at    int64
	entry *packEntry
}

// Packs returns the packs in file order. They have not been verified.
func (b *Bundle) Packs() []*Pack { return append([]*Pack(nil), b.packs...) }

// locatePacks records the locations of the packs, which start at the given offset. It returns the
// offset after the last pack.
func (b *Bundle) locatePacks(at int64) int64 {
	for i := range b.index.Packs {
		p := &Pack{b: b, n: i, at: at, entry: &b.index.Packs[i]}
		b.packs = append(b.packs, p)
		at += int64(p.entry.bytes())
	}
	return at
}

// verifyPacks reads every pack.
func (b *Bundle) verifyPacks(ctx context.Context) error {
	for _, p := range b.packs {
		img, err := p.Image()
		if err != nil {
			return err
		}
		for n := range img.Manifest().Chunks {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if _, err := img.ReadChunk(n, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Pack) damaged(err error) error { return p.b.damaged(fmt.Sprintf("delta pack %d", p.n), err) }

// read fills b from the given offset of the pack.
func (p *Pack) read(b []byte, at int64) error {
	if _, err := p.b.file.ReadAt(b, p.at+at); err != nil {
		return p.b.readError(fmt.Sprintf("delta pack %d", p.n), err)
	}
	return nil
}

// Notice returns the pack's signed notice. Use package delta to verify it.
func (p *Pack) Notice() []byte { return append([]byte(nil), p.entry.Notice...) }

// Bytes returns the pack's size in the bundle.
func (p *Pack) Bytes() int64 { return int64(p.entry.bytes()) }

// Image returns the pack as a single-file image, the form in which packs are transferred. The
// caller must check that the pack's notice refers to the manifest of the returned image. The error
// is a *DamagedError or a file system error.
func (p *Pack) Image() (*PackImage, error) {
	data := make([]byte, p.entry.Manifest)
	if err := p.read(data, 0); err != nil {
		return nil, err
	}
	m, err := manifest.Decode(data)
	if err != nil {
		return nil, p.damaged(err)
	}
	if uint64(m.Bytes()) != p.entry.Bytes {
		return nil, p.damaged(fmt.Errorf("the manifest lists %d bytes, but the delta pack has %d", m.Bytes(), p.entry.Bytes))
	}
	return &PackImage{p: p, layout: manifest.NewLayout(m), m: m}, nil
}

// A PackImage is a pack that can be read chunk by chunk.
type PackImage struct {
	p      *Pack
	m      *manifest.Manifest
	layout *manifest.Layout
}

// Manifest returns the pack's manifest. The caller must not modify it.
func (i *PackImage) Manifest() *manifest.Manifest { return i.m }

// HasChunk reports whether the pack has a chunk n.
func (i *PackImage) HasChunk(n int) bool { return n >= 0 && n < len(i.m.Chunks) }

// ReadChunk returns the verified bytes of chunk n, and uses buf if it is large enough. The error is
// ErrNotHeld, a *DamagedError or a file system error.
func (i *PackImage) ReadChunk(n int, buf []byte) ([]byte, error) {
	if !i.HasChunk(n) {
		return nil, fmt.Errorf("%w: chunk %d of a delta pack", ErrNotHeld, n)
	}
	c := i.m.Chunks[n]
	if cap(buf) < int(c.Bytes) {
		buf = make([]byte, c.Bytes)
	}
	buf = buf[:c.Bytes]
	if err := i.p.read(buf, int64(i.p.entry.Manifest)+i.layout.Offset(n)); err != nil {
		return nil, err
	}
	if manifest.Sum(buf) != c.Digest {
		return nil, i.p.damaged(manifest.ErrDigest)
	}
	return buf, nil
}

// Carried is a pack to include in an export.
type Carried struct {
	Notice []byte // encoded envelope
	Image  Held
}

// entriesOf returns the index entries for packs.
func entriesOf(packs []Carried) []packEntry {
	var out []packEntry
	for _, p := range packs {
		m := p.Image.Manifest()
		out = append(out, packEntry{Notice: p.Notice, Manifest: uint32(len(m.Encode())), Bytes: uint64(m.Bytes())})
	}
	return out
}
