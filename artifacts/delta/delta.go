// Package delta builds and applies binary patches, called packs, from one image to the next.
//
// A robot copies the chunks that two images share, so those need no patch. The remaining chunks are
// often similar too. Relinking a program shifts its addresses, so that almost no chunk is equal
// although most bytes occur in the old program. A Pack describes how to reconstruct the missing
// chunks from the bytes of the old image:
//
//	stats, err := delta.Build(ctx, old, fresh, file, nil)   // on the operator's machine
//	p, err := delta.Open(file, size)                        // on the robot
//	done, err := p.Apply(ctx, installed, slot, nil)
//
// A pack consists of independent segments of about SegmentBytes. Each segment lists the ranges of
// the old image that it reads and the chunks that it produces. A robot can thus apply segments one
// at a time in bounded memory, resume after a restart, and skip those that it does not need. All
// sizes are known before decompression and are enforced.
//
// A pack is only an optimisation. Every chunk that it produces is verified against the signed
// manifest. If a pack is missing or invalid, the robot downloads the chunks instead. A signed
// Notice states which pack connects two images, so that an attacker cannot cause useless downloads.
// The pack is transferred as a single-file image, whose manifest digest is in the notice.
package delta

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// Format is the newest pack format this build reads and writes.
	Format = 1

	// SegmentBytes is the amount of the new image that one segment covers. Larger segments need
	// more memory and save almost nothing: the pack for a relinked program was 2.63 % of its size
	// at 512 KiB, 2.60 % at 1 MiB and 2.56 % at 4 MiB.
	SegmentBytes = 1 << 20
	// MaxSegmentBytes bounds the output of a segment, MaxBaseBytes its input from the old image,
	// and MaxRawBytes its decompressed frame. Together with the frame itself, they keep the memory
	// for applying a pack below 32 MiB.
	MaxSegmentBytes = 4 << 20
	MaxBaseBytes    = 8 << 20
	MaxRawBytes     = 8 << 20
	// MaxRanges bounds the ranges of the old image that a segment reads. MaxRuns bounds the runs of
	// chunks that it produces.
	MaxRanges = 1024
	MaxRuns   = 256
	// MaxSegments bounds the segments of a pack. It equals 64 GiB divided by MaxSegmentBytes.
	MaxSegments = 1 << 14
	// MaxIndexBytes bounds an encoded Index.
	MaxIndexBytes = 4 << 20
)

var (
	// ErrNotPack is returned by Open for data that is not a pack.
	ErrNotPack = errors.New("delta: not a delta pack")
	// ErrBad means that a pack is inconsistent or produces wrong output, through a mistake of its
	// signer. Discard the pack and download the chunks.
	ErrBad = errors.New("delta: invalid delta pack")
	// ErrOther is returned for a pack between two other images.
	ErrOther = errors.New("delta: the delta pack is for other images")
)

// An Image can be read chunk by chunk. The images of packages store and bundle implement it.
type Image interface {
	Manifest() *manifest.Manifest
	HasChunk(n int) bool
	// ReadChunk returns verified bytes, in buf if it is large enough.
	ReadChunk(n int, buf []byte) ([]byte, error)
}

// A Slot is a destination for chunks. The images of package store implement it.
type Slot interface {
	Manifest() *manifest.Manifest
	HasChunk(n int) bool
	// WriteChunk verifies and writes a chunk. For wrong bytes it writes nothing and returns an
	// error that wraps manifest.ErrDigest.
	WriteChunk(n int, data []byte) error
}

// bad returns an error that wraps ErrBad.
func bad(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrBad}, args...)...)
}
