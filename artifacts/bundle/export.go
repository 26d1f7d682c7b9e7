package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Held is a complete image that can be read chunk by chunk, such as a *store.Image. ReadChunk
// returns verified bytes, and uses buf if it has enough capacity.
type Held interface {
	Manifest() *manifest.Manifest
	ReadChunk(n int, buf []byte) ([]byte, error)
}

// An Export reassembles a bundle from the stored parts of a release. The output equals that of
// Build with Spec.Plain, followed by SetMetadata.
type Export struct {
	header  header
	index   []byte
	release *manifest.Release
	images  map[manifest.Digest]Held // by manifest digest
	packs   []Carried
}

// NewExport returns an Export after checking that its arguments all belong to the same release.
// release and provenance are the encoded forms that a Bundle returned. images must have an image
// for each manifest of the release. At most MaxPacks packs can be included.
//
// If an image is missing, the error wraps ErrNotHeld. If a size limit is exceeded, the error wraps
// canonical.ErrTooLarge. If a part does not match the release, the error names that part.
func NewExport(release, provenance, metadata []byte, images map[manifest.Digest]Held, packs []Carried) (*Export, error) {
	r, err := manifest.DecodeRelease(release)
	if err != nil {
		return nil, err
	}
	if manifest.Sum(provenance) != r.Provenance {
		return nil, fmt.Errorf("export %s: %w: provenance", r.Describe(), manifest.ErrDigest)
	}
	if len(metadata) > MaxMetadataBytes {
		return nil, fmt.Errorf("export %s: metadata: %w", r.Describe(), canonical.ErrTooLarge)
	}
	x := &index{Format: Format, Release: release, Provenance: provenance, Metadata: metadata}
	e := &Export{release: r, images: images, packs: packs}
	seen := map[manifest.Digest]bool{}
	for _, v := range r.Variants {
		i := images[v.Manifest]
		if i == nil {
			return nil, fmt.Errorf("export %s: %w: the image%s", r.Describe(), ErrNotHeld, human.VariantSuffix(v.Name))
		}
		m := i.Manifest()
		if m.Digest() != v.Manifest {
			return nil, fmt.Errorf("export %s%s: %w: manifest", r.Describe(), human.VariantSuffix(v.Name), manifest.ErrDigest)
		}
		x.Format = max(x.Format, formatFor(m))
		if !seen[v.Manifest] {
			seen[v.Manifest] = true
			e.header.data += v.ManifestBytes
		}
		for _, c := range m.Chunks {
			if !seen[c.Digest] {
				seen[c.Digest] = true
				e.header.data += uint64(c.Bytes)
				x.Stored = append(x.Stored, c.Bytes)
			}
		}
	}
	x.Packs = entriesOf(packs)
	for _, p := range x.Packs {
		e.header.data += p.bytes()
	}
	e.header.format = uint32(x.Format)
	if err := x.checkPacks(e.header); err != nil {
		return nil, fmt.Errorf("export %s: %w", r.Describe(), err)
	}
	e.index = canonical.Encode(x)
	if len(x.Stored) > MaxChunks || len(e.index) > maxIndexBytes {
		return nil, fmt.Errorf("export %s: %w: %d different chunks", r.Describe(), canonical.ErrTooLarge, len(x.Stored))
	}
	e.header.index, e.header.digest = uint64(len(e.index)), manifest.Sum(e.index)
	return e, nil
}

// Release returns the exported release.
func (e *Export) Release() *manifest.Release { return e.release }

// Bytes returns the size of the bundle.
func (e *Export) Bytes() int64 { return headerBytes + int64(e.header.data) + int64(e.header.index) }

// Write writes the bundle sequentially to w. It returns errors from w and ReadChunk, or the cause
// of ctx's cancellation.
func (e *Export) Write(ctx context.Context, w io.Writer) error {
	if _, err := w.Write(e.header.encode()); err != nil {
		return err
	}
	seen := map[manifest.Digest]bool{} // chunks
	for _, v := range e.release.Variants {
		if err := e.chunks(ctx, w, e.images[v.Manifest], seen); err != nil {
			return fmt.Errorf("export %s%s: %w", e.release.Describe(), human.VariantSuffix(v.Name), err)
		}
	}
	written := map[manifest.Digest]bool{} // manifests
	for _, v := range e.release.Variants {
		if written[v.Manifest] {
			continue
		}
		written[v.Manifest] = true
		if _, err := w.Write(e.images[v.Manifest].Manifest().Encode()); err != nil {
			return err
		}
	}
	for i, p := range e.packs {
		if err := e.pack(ctx, w, p.Image); err != nil {
			return fmt.Errorf("export %s, delta pack %d: %w", e.release.Describe(), i, err)
		}
	}
	_, err := w.Write(e.index)
	return err
}

// chunks writes the chunks of an image to w, skipping the chunks whose digests are in the set seen.
// If that set is nil, it writes all chunks.
func (e *Export) chunks(ctx context.Context, w io.Writer, i Held, seen map[manifest.Digest]bool) error {
	buf := make([]byte, manifest.MaxChunkBytes)
	for n, c := range i.Manifest().Chunks {
		if seen[c.Digest] {
			continue
		}
		if seen != nil {
			seen[c.Digest] = true
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		data, err := i.ReadChunk(n, buf)
		if err != nil {
			return err
		}
		if len(data) != int(c.Bytes) {
			return errors.New("unexpected chunk length")
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	return nil
}

// pack writes the manifest and the bytes of a pack.
func (e *Export) pack(ctx context.Context, w io.Writer, i Held) error {
	if _, err := w.Write(i.Manifest().Encode()); err != nil {
		return err
	}
	return e.chunks(ctx, w, i, nil)
}

// ProvenanceBytes returns the builder's encoded envelope. Its Sum is Release.Provenance.
func (b *Bundle) ProvenanceBytes() []byte { return append([]byte(nil), b.index.Provenance...) }
