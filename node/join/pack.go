package join

import (
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// PackedDocumentProtocol is like DocumentProtocol, but its responses are compressed with
// Packer.Pack. The manifest of a tree with many small files shrinks to a third.
const PackedDocumentProtocol = "/starling/document/2"

// The first byte of a packed document selects its encoding.
const (
	rawDocument  = 0
	zstdDocument = 1
)

const (
	// minCompressBytes is the smallest size for which compression is tried.
	minCompressBytes = 4 << 10
	// maxRatio and ratioFree bound the decompressed size relative to the compressed size, as a
	// defence against decompression bombs. A document that would compress better is sent
	// uncompressed.
	maxRatio, ratioFree = 8, 64 << 10
)

// MaxPackedBytes returns the largest response size for a document of at most limit bytes.
func MaxPackedBytes(limit int) int { return 1 + limit }

// A Packer compresses and decompresses documents. The zero value is ready for use, and it is safe
// for concurrent use. To save memory, it processes one document at a time in each direction.
type Packer struct {
	once sync.Once
	enc  *zstd.Encoder
	dec  *zstd.Decoder
	err  error
}

func (p *Packer) ready() error {
	p.once.Do(func() {
		var no, nor error
		p.enc, no = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
		p.dec, nor = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxMemory(manifest.MaxBytes), zstd.WithDecodeAllCapLimit(true))
		p.err = errors.Join(no, nor)
	})
	return p.err
}

// Pack encodes data as the response to a DocumentRequest, compressed if that is shorter. Empty
// data, which means that the document is not available, stays empty.
func (p *Packer) Pack(data []byte) ([]byte, error) {
	if len(data) == 0 {
		return nil, nil
	}
	if len(data) >= minCompressBytes {
		if err := p.ready(); err != nil {
			return nil, err
		}
		packed := p.enc.EncodeAll(data, []byte{zstdDocument})
		if len(packed) < len(data) && fitsRatio(len(packed), uint64(len(data))) {
			return packed, nil
		}
	}
	return append([]byte{rawDocument}, data...), nil
}

func fitsRatio(packed int, raw uint64) bool { return raw <= maxRatio*uint64(packed)+ratioFree }

// ErrPacking is returned for a response that is malformed or exceeds the size limit.
var ErrPacking = errors.New("join: not a packed document")

// Unpack is the inverse of Pack, for a document of at most limit bytes. It allocates at most about
// eight times the size of the response. Errors wrap ErrPacking.
func (p *Packer) Unpack(answer []byte, limit int) ([]byte, error) {
	if len(answer) == 0 {
		return nil, nil
	}
	body := answer[1:]
	switch answer[0] {
	case rawDocument:
		if len(body) > limit {
			return nil, fmt.Errorf("%w: %d bytes, the limit is %d", ErrPacking, len(body), limit)
		}
		return body, nil
	case zstdDocument:
		return p.unzip(body, limit)
	}
	return nil, fmt.Errorf("%w: unknown first byte %d", ErrPacking, answer[0])
}

func (p *Packer) unzip(frame []byte, limit int) ([]byte, error) {
	var h zstd.Header
	if err := h.Decode(frame); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPacking, err)
	}
	size := h.FrameContentSize
	if !h.HasFCS || size > uint64(limit) || !fitsRatio(len(frame)+1, size) {
		return nil, fmt.Errorf("%w: implausible size: %d bytes uncompressed, %d bytes compressed (the limit is %d bytes uncompressed)", ErrPacking, size, len(frame), limit)
	}
	if err := p.ready(); err != nil {
		return nil, err
	}
	data, err := p.dec.DecodeAll(frame, make([]byte, 0, size))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPacking, err)
	}
	if uint64(len(data)) != size {
		return nil, fmt.Errorf("%w: got %d bytes, expected %d", ErrPacking, len(data), size)
	}
	return data, nil
}
