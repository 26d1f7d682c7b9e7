package bundle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A .star file consists of exactly these parts:
//
//	header   56 bytes: "STAR", format (4 bytes), length of the data (8), length
//	         of the index (8), SHA-256 of the index (32); big-endian
//	data     the chunks, then the manifests, each once, in the order in which the
//	         release's variants first use them, then the packs; no gaps
//	index    deterministic CBOR
//
// The release holds the lengths of the manifests, and the index holds those of the chunks and
// packs. The offsets follow from the order. A given release, provenance, metadata and list of packs
// therefore have exactly one file.
//
// This layout can be written in a single pass over the images. Formats 1 (without packs) and 2
// (with packs) put the manifests before the chunks. They are read but not written. Nearly all
// releases use format 3. Format 4 has the same layout and marks a bundle with a manifest of
// manifest.BackslashFormat, so that an older starling reports that it is too old. Format 5 has the same
// layout too, but omits chunks that are elsewhere on the machine; see Cache.

const (
	// Format is the bundle format of nearly all releases. BackslashFormat is the format for images
	// with a backslash in a name.
	Format, BackslashFormat = 3, 4
	// ThinFormat is the format of a bundle that omits chunks, and the newest one that this build reads.
	ThinFormat = 5
	// MaxMetadataBytes bounds the metadata that SetMetadata accepts.
	MaxMetadataBytes = 1 << 20
	// MaxChunks bounds the distinct chunks of one bundle, which amounts to about 64 GiB.
	MaxChunks = 1 << 20

	plainFormat, packsFormat = 1, 2 // older formats

	magic       = "STAR"
	headerBytes = 56
	// maxIndexBytes is enough for MaxChunks lengths of 5 bytes and the metadata, with ample space
	// for the release and provenance.
	maxIndexBytes = 8 << 20
)

// header is the fixed-size start of the file, after magic.
type header struct {
	format      uint32
	data, index uint64 // lengths
	digest      manifest.Digest
}

// index holds everything in a bundle except the manifests, chunks and pack contents.
type index struct {
	Format     uint   `cbor:"0,keyasint"`
	Release    []byte `cbor:"1,keyasint"` // encoded manifest.Release
	Provenance []byte `cbor:"2,keyasint"` // envelope; its Sum is Release.Provenance
	// Stored holds the stored length of each chunk, in file order, for at most MaxChunks chunks. A
	// chunk whose stored length is less than its size is a single zstd frame.
	Stored   []uint32 `cbor:"3,keyasint"`
	Metadata []byte   `cbor:"4,keyasint"` // opaque; empty before publishing
	// Packs lists at most MaxPacks packs, in file order.
	Packs []packEntry `cbor:"5,keyasint,omitempty"`
	// Pool is the directory with the chunks whose stored length is zero. Only ThinFormat has it.
	Pool string `cbor:"6,keyasint,omitempty"`
}

// formatFor returns the bundle format that an image with manifest m requires.
func formatFor(m *manifest.Manifest) uint {
	if m.Format == manifest.BackslashFormat {
		return BackslashFormat
	}
	return Format
}

func (h *header) encode() []byte {
	b := append(make([]byte, 0, headerBytes), magic...)
	b = binary.BigEndian.AppendUint32(b, h.format)
	b = binary.BigEndian.AppendUint64(b, h.data)
	b = binary.BigEndian.AppendUint64(b, h.index)
	return append(b, h.digest[:]...)
}

// readHeader reads the header of f and checks it against the file size.
func readHeader(f file, path string) (header, error) {
	var h header
	b := make([]byte, headerBytes)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return h, fmt.Errorf("read bundle %s: %w", path, err)
	}
	if n < len(magic) || string(b[:len(magic)]) != magic {
		return h, fmt.Errorf("%w: %s does not start with %q; create a .star file with starling release build", ErrNotBundle, path, magic)
	}
	if n < headerBytes {
		return h, &DamagedError{path, "header", fmt.Errorf("the file ends after %d bytes", n)}
	}
	h.format = binary.BigEndian.Uint32(b[4:])
	if h.format > ThinFormat {
		return h, fmt.Errorf("bundle %s: %w: format %d, this version supports up to %d; update starling", path, canonical.ErrFuture, h.format, ThinFormat)
	}
	h.data, h.index = binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])
	copy(h.digest[:], b[24:])
	bytes, err := f.size()
	if err != nil {
		return h, fmt.Errorf("read bundle %s: %w", path, err)
	}
	size := uint64(bytes)
	switch {
	case h.format == 0:
		return h, &DamagedError{path, "header", errors.New("format 0")}
	case h.index > maxIndexBytes:
		return h, &DamagedError{path, "header", fmt.Errorf("the index has %d bytes, the limit is %d", h.index, maxIndexBytes)}
	case h.data > size || size-h.data != h.index+headerBytes:
		return h, &DamagedError{path, "length", fmt.Errorf("%s %d bytes, but the header specifies %d + %d + %d bytes (header, data and index)", sizeSubject(f), size, headerBytes, h.data, h.index)}
	}
	return h, nil
}

// readIndex reads and validates the header and the index.
func readIndex(f file, path string) (header, index, error) {
	h, err := readHeader(f, path)
	if err != nil {
		return h, index{}, err
	}
	b := make([]byte, h.index)
	if _, err := f.ReadAt(b, headerBytes+int64(h.data)); err != nil {
		return h, index{}, fmt.Errorf("read bundle %s: %w", path, err)
	}
	if manifest.Sum(b) != h.digest {
		return h, index{}, &DamagedError{path, "index", manifest.ErrDigest}
	}
	var x index
	if err := canonical.DecodeFormat(b, maxIndexBytes, "index", ThinFormat, &x); err != nil {
		return h, index{}, &DamagedError{path, "index", err}
	}
	if len(x.Metadata) > MaxMetadataBytes || len(x.Provenance) > envelope.MaxBytes(envelope.Builder) || len(x.Stored) > MaxChunks {
		return h, index{}, &DamagedError{path, "index", canonical.ErrTooLarge}
	}
	if uint64(x.Format) != uint64(h.format) {
		return h, index{}, &DamagedError{path, "index", fmt.Errorf("the index has format %d, but the file header has format %d", x.Format, h.format)}
	}
	if err := x.checkPacks(h); err != nil {
		return h, index{}, &DamagedError{path, "index", err}
	}
	return h, x, nil
}

// finish appends the index to f and then fills in the header. f must be positioned at the end of
// the data.
func finish(f *os.File, data uint64, x *index) error {
	b := canonical.Encode(x)
	if len(b) > maxIndexBytes {
		return fmt.Errorf("index: %w: %d bytes, the limit is %d", canonical.ErrTooLarge, len(b), maxIndexBytes)
	}
	if _, err := f.Write(b); err != nil {
		return err
	}
	h := header{format: uint32(x.Format), data: data, index: uint64(len(b)), digest: manifest.Sum(b)}
	_, err := f.WriteAt(h.encode(), 0)
	return err
}
