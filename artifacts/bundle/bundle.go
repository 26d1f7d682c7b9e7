// Package bundle builds releases from directories, tar files and OCI images, and stores each
// release in a single file.
//
// BuildImage reads a tree and returns its manifest. Build does so for every variant of a release,
// signs the release's provenance, and writes the release, manifests and chunks to one .star file.
// Building needs no swarm, network or owner key. Publishing adds the owner's metadata later with
// SetMetadata. After that, a robot can update from the file alone, for example from a USB stick.
//
// Builds are reproducible: equal trees produce equal bytes. Modification times, owners and the
// umask are not recorded, and there are no timestamps. Each chunk is stored once, in the order in
// which the variants first use it.
//
// Open verifies only that the file is complete and consistent. Whether its release is authorised to
// run must be checked against the signed metadata. ReadChunk verifies every chunk against the
// manifest, because the medium can fail after Open. A bundle may also contain delta packs for its
// release. Packs are only an optimisation, so the bundle remains usable if a pack is damaged.
//
//	release, err := bundle.Build(ctx, spec, key, "nav-1.5.0.star", nil)
//	b, err := bundle.Open("nav-1.5.0.star")
//	defer b.Close()
//	m, err := b.Manifest(b.Release().For(labels).Manifest)
//	for _, c := range m.Chunks {
//		data, err := b.ReadChunk(c)
//	}
package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

var (
	// ErrNotBundle is returned by Open for a file that is not a bundle.
	ErrNotBundle = errors.New("bundle: not a .star file")
	// ErrNotHeld is returned for a manifest or chunk that is not in the bundle. The caller should
	// try another source.
	ErrNotHeld = errors.New("bundle: not in this bundle")
)

// DamagedError reports that a part of a bundle does not match its index, release or manifest. The
// remedy is to copy or build the file again.
type DamagedError struct {
	Path string // path of the bundle
	Part string // "index", "manifest 9f86d081884c", "chunk 60303ae22b99", …
	Err  error  // the cause
}

// Error returns the file, the damaged part and the remedy.
func (e *DamagedError) Error() string {
	return fmt.Sprintf("bundle %s is damaged: %s: %v", e.Path, e.Part, e.Err)
}

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Err }

// A Bundle is an open .star file. It keeps the index in memory and reads the rest on demand. It is
// safe for concurrent use until Close.
type Bundle struct {
	path       string
	file       file
	header     header
	index      index
	release    *manifest.Release
	provenance *Provenance
	builder    envelope.Key
	manifests  map[manifest.Digest]span
	chunks     map[manifest.Digest]span
	packs      []*Pack
}

// decoder decompresses the chunks of all bundles, and limits its output to the maximum chunk size.
// It starts no goroutine and does not need to be closed.
var decoder = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(manifest.MaxChunkBytes))
})

// A span is the location of a chunk or manifest in the file.
type span struct {
	offset int64
	stored int64  // length in the file
	bytes  uint32 // uncompressed length of a chunk; larger than stored if it is compressed
}

// Open opens the bundle at path, which may be split into parts (nav.star.1, nav.star.2 …). It
// verifies the file structure, the release, the signature of the provenance and the digests of all
// manifests. Chunks are verified when they are read. Errors wrap ErrNotBundle, canonical.ErrFuture,
// a *DamagedError or a file system error.
func Open(path string) (*Bundle, error) {
	f, err := openFile(path)
	if err != nil {
		return nil, fmt.Errorf("open bundle: %w", err)
	}
	b := &Bundle{path: path, file: f}
	if err := b.load(); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// load reads everything except the chunks.
func (b *Bundle) load() error {
	var err error
	if b.header, b.index, err = readIndex(b.file, b.path); err != nil {
		return err
	}
	if b.release, err = manifest.DecodeRelease(b.index.Release); errors.Is(err, canonical.ErrFuture) {
		return fmt.Errorf("bundle %s: %w", b.path, err)
	} else if err != nil {
		return b.damaged("release", err)
	}
	if b.provenance, b.builder, err = OpenProvenance(b.index.Provenance, b.release); err != nil {
		return b.damaged("provenance", err)
	}
	return b.locate()
}

// locate computes the offset of each manifest and chunk. The file stores no offsets: they follow
// from the order in which the variants first use the manifests and chunks.
func (b *Bundle) locate() error {
	b.manifests, b.chunks = map[manifest.Digest]span{}, map[manifest.Digest]span{}
	stored := lists.Sum(b.index.Stored, func(n uint32) int64 { return int64(n) })
	chunksAt, manifestsAt := int64(headerBytes), headerBytes+stored
	if b.index.Format <= packsFormat {
		manifestsAt = headerBytes
	}
	at := b.locateManifests(manifestsAt)
	if b.index.Format <= packsFormat {
		chunksAt, at = at, at+stored
	}
	if end := headerBytes + int64(b.header.data); at > end {
		return b.damaged("data", fmt.Errorf("the section has %d bytes, but its chunks and manifests need %d", b.header.data, at-headerBytes))
	}
	need := uint(Format)
	for _, v := range b.release.Variants {
		m, err := b.Manifest(v.Manifest)
		if err != nil {
			return err
		}
		need = max(need, formatFor(m))
		if uint64(m.Bytes()) != v.Bytes {
			return b.damaged("image"+human.VariantSuffix(v.Name), fmt.Errorf("the release lists %d bytes, but the manifest lists %d", v.Bytes, m.Bytes()))
		}
		if chunksAt, err = b.locateChunks(m, chunksAt); err != nil {
			return err
		}
	}
	if b.index.Pool != "" {
		need = ThinFormat
	}
	if (b.index.Format > packsFormat || need == ThinFormat) && b.index.Format != need {
		return b.damaged("index", fmt.Errorf("the index has format %d, but the images need format %d", b.index.Format, need))
	}
	if at = b.locatePacks(at); at != headerBytes+int64(b.header.data) || len(b.chunks) != len(b.index.Stored) {
		return b.damaged("data", fmt.Errorf("found %d chunks in %d bytes, expected %d chunks and %d delta packs in %d bytes",
			len(b.index.Stored), b.header.data, len(b.chunks), len(b.packs), at-headerBytes))
	}
	return nil
}

// locateManifests records the locations of the manifests, which start at the given offset. It
// returns the offset after the last manifest.
func (b *Bundle) locateManifests(at int64) int64 {
	for _, v := range b.release.Variants {
		if _, ok := b.manifests[v.Manifest]; !ok {
			b.manifests[v.Manifest] = span{offset: at, stored: int64(v.ManifestBytes)}
			at += int64(v.ManifestBytes)
		}
	}
	return at
}

// locateChunks records the locations of the chunks of m that no earlier variant uses. These chunks
// start at the given offset. locateChunks returns the offset after the last such chunk.
func (b *Bundle) locateChunks(m *manifest.Manifest, at int64) (int64, error) {
	for _, c := range m.Chunks {
		if s, ok := b.chunks[c.Digest]; ok {
			if s.bytes != c.Bytes {
				return 0, b.damaged("chunk "+c.Digest.Short(), fmt.Errorf("the chunk is listed with two sizes, %d and %d bytes", s.bytes, c.Bytes))
			}
			continue
		}
		i := len(b.chunks)
		if i >= len(b.index.Stored) {
			return 0, b.damaged("data", fmt.Errorf("the section has only %d chunks", i))
		}
		stored := b.index.Stored[i]
		if stored == 0 && b.index.Pool == "" || stored > c.Bytes {
			return 0, b.damaged("chunk "+c.Digest.Short(), fmt.Errorf("invalid stored size of %d bytes for a chunk of %d bytes", stored, c.Bytes))
		}
		b.chunks[c.Digest] = span{offset: at, stored: int64(stored), bytes: c.Bytes}
		at += int64(stored)
	}
	return at, nil
}

func (b *Bundle) damaged(part string, err error) error {
	return &DamagedError{Path: b.path, Part: part, Err: err}
}

// Release returns the bundle's release. The caller must not modify it.
func (b *Bundle) Release() *manifest.Release { return b.release }

// ReleaseBytes returns the encoded release, whose hash the TUF targets list.
func (b *Bundle) ReleaseBytes() []byte { return bytes.Clone(b.index.Release) }

// Provenance returns the builder's statement about the release and the key that signed it. The
// caller decides whether to trust that builder.
func (b *Bundle) Provenance() (*Provenance, envelope.Key) { return b.provenance, b.builder }

// Metadata returns the metadata that publishing added, or nil for an unpublished bundle.
func (b *Bundle) Metadata() []byte {
	if len(b.index.Metadata) == 0 {
		return nil
	}
	return bytes.Clone(b.index.Metadata)
}

// Manifest reads the manifest with digest d. It returns ErrNotHeld if no variant refers to it, and
// a *DamagedError if it is corrupt.
func (b *Bundle) Manifest(d manifest.Digest) (*manifest.Manifest, error) {
	s, ok := b.manifests[d]
	if !ok {
		return nil, fmt.Errorf("%w: manifest %s", ErrNotHeld, d)
	}
	data := make([]byte, s.stored)
	if _, err := b.file.ReadAt(data, s.offset); err != nil {
		return nil, b.readError("manifest "+d.Short(), err)
	}
	if manifest.Sum(data) != d {
		return nil, b.damaged("manifest "+d.Short(), manifest.ErrDigest)
	}
	m, err := manifest.Decode(data)
	if err != nil {
		return nil, b.damaged("manifest "+d.Short(), err)
	}
	return m, nil
}

// readError returns the error for a part that could not be read. An end of file means that the file
// was truncated after Open.
func (b *Bundle) readError(part string, err error) error {
	if errors.Is(err, io.EOF) {
		return b.damaged(part, err)
	}
	return fmt.Errorf("read %s of bundle %s: %w", part, b.path, err)
}

// ReadChunk returns the bytes of c, decompressed and verified. It returns
// ErrNotHeld if no manifest lists c, and a *DamagedError if the bytes are wrong.
func (b *Bundle) ReadChunk(c manifest.Chunk) ([]byte, error) {
	s, ok := b.chunks[c.Digest]
	if !ok || s.bytes != c.Bytes {
		return nil, fmt.Errorf("%w: chunk %s of %d bytes", ErrNotHeld, c.Digest, c.Bytes)
	}
	if s.stored == 0 {
		return b.readPooled(c)
	}
	part := "chunk " + c.Digest.Short()
	data := make([]byte, s.stored)
	if _, err := b.file.ReadAt(data, s.offset); err != nil {
		return nil, b.readError(part, err)
	}
	if s.stored < int64(s.bytes) {
		d, err := decoder()
		if err != nil {
			return nil, fmt.Errorf("read %s of bundle %s: %w", part, b.path, err)
		}
		if data, err = d.DecodeAll(data, make([]byte, 0, s.bytes)); err != nil {
			return nil, b.damaged(part, err)
		}
	}
	if manifest.Sum(data) != c.Digest {
		return nil, b.damaged(part, manifest.ErrDigest)
	}
	return data, nil
}

// Verify reads every chunk and every pack. It returns the error for the first damaged one, or the
// cause of ctx's cancellation.
func (b *Bundle) Verify(ctx context.Context) error {
	return b.VerifyTelling(ctx, func(int64, int64) {})
}

// VerifyTelling is like Verify, but calls progress with the chunk bytes read so far and the total.
func (b *Bundle) VerifyTelling(ctx context.Context, progress func(done, total int64)) error {
	done := make(map[manifest.Digest]bool, len(b.chunks))
	read, total := int64(0), lists.Sum(b.release.Variants, func(v manifest.Variant) int64 { return int64(v.Bytes) })
	for _, v := range b.release.Variants {
		m, err := b.Manifest(v.Manifest)
		if err != nil {
			return err
		}
		for _, c := range m.Chunks {
			read += int64(c.Bytes)
			progress(read, total)
			if done[c.Digest] {
				continue
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if _, err := b.ReadChunk(c); err != nil {
				return err
			}
			done[c.Digest] = true
		}
	}
	return b.verifyPacks(ctx)
}

// Close closes the file. A second call does nothing.
func (b *Bundle) Close() error {
	if err := b.file.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
		return fmt.Errorf("close bundle %s: %w", b.path, err)
	}
	return nil
}

// An Image is one image of a bundle. Like an image that is stored on a robot (store.Image), it is
// read by chunk index. It is valid until the bundle is closed.
type Image struct {
	b *Bundle
	m *manifest.Manifest
}

// Image returns the image whose manifest has digest d. Errors are those of Manifest.
func (b *Bundle) Image(d manifest.Digest) (*Image, error) {
	m, err := b.Manifest(d)
	if err != nil {
		return nil, err
	}
	return &Image{b: b, m: m}, nil
}

// Manifest returns the image's manifest. The caller must not modify it.
func (i *Image) Manifest() *manifest.Manifest { return i.m }

// HasChunk reports whether n is a valid chunk index. A bundle always has all chunks.
func (i *Image) HasChunk(n int) bool { return n >= 0 && n < len(i.m.Chunks) }

// ReadChunk returns the verified bytes of chunk n. Errors are those of
// Bundle.ReadChunk; the buffer is not used.
func (i *Image) ReadChunk(n int, _ []byte) ([]byte, error) {
	if !i.HasChunk(n) {
		return nil, fmt.Errorf("%w: chunk %d", ErrNotHeld, n)
	}
	return i.b.ReadChunk(i.m.Chunks[n])
}
