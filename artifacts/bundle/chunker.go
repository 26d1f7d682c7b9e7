package bundle

import (
	"context"
	"errors"
	"fmt"

	"github.com/PlakarKorp/go-cdc-chunkers/chunkers/fastcdc"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// shortMask and longMask are the fingerprint bits that must be zero for a boundary before and after
// AverageChunkBytes. The average size corresponds to 16 bits. Using two more and two fewer bits
// pulls chunk sizes towards the average (FastCDC §3.4, normalisation level 2).
var shortMask, longMask = spacedMask(18), spacedMask(14)

// spacedMask returns a mask with the given number of one bits, evenly spaced from the highest bit.
func spacedMask(ones int) (mask uint64) {
	for i := range ones {
		mask |= 1 << (63 - i*(64/ones))
	}
	return mask
}

// openFlags guard against a file being replaced after it was listed: open must not follow a link or
// block on a pipe.
const openFlags = unix.O_NOFOLLOW | unix.O_NONBLOCK

// BuildImage reads a directory tree or a single file and returns its manifest. Equal trees produce
// equal manifests, because a manifest records no times, no owners, and no permissions except the
// owner's execute bit. A single file is listed under its own name, even if it is an archive. Only
// Build looks inside archives, so that the binary for robots need not include the archive readers.
//
// Devices, pipes, sockets, set-id files and links that leave the tree cause errors that name the
// path. If progress is not nil, it is called with the bytes read so far and the total. Memory use
// grows with the number of entries and chunks, not with the content.
func BuildImage(ctx context.Context, path string, progress func(done, total int64)) (*manifest.Manifest, error) {
	t, err := openOf(ctx, path, (*tree).openDirectory)
	if err != nil {
		return nil, err
	}
	var read int64
	m, err := t.chunk(ctx, nil, func(b *block) error {
		if read += int64(len(b.data)); progress != nil {
			progress(read, t.bytes)
		}
		return nil
	})
	return m, errors.Join(err, t.close())
}

// chunk reads tree t and returns its manifest. The callbacks pack and take have the same meaning as
// in chunkStream. All calls to the callback take happen before the final check that the tree has
// not changed.
func (t *tree) chunk(ctx context.Context, pack func() compressor, take func(*block) error) (*manifest.Manifest, error) {
	m, s := t.newManifest(), t.stream(ctx)
	err := chunkStream(ctx, s, pack, func(b *block) error {
		m.Chunks = append(m.Chunks, b.chunks...)
		return take(b)
	})
	if err = errors.Join(err, s.close()); err != nil {
		return nil, err
	}
	if err := t.checkRead(m); err != nil {
		return nil, err
	}
	return m, nil
}

// newManifest returns the tree's manifest without chunks.
func (t *tree) newManifest() *manifest.Manifest {
	return &manifest.Manifest{Format: manifest.FormatOf(t.entries), PieceBytes: manifest.PieceBytesFor(t.bytes), Entries: t.entries}
}

// checkRead returns an error if the tree has changed while it was read, or if its manifest is invalid.
func (t *tree) checkRead(m *manifest.Manifest) error {
	if err := t.from.checkUnchanged(); err != nil {
		return err
	}
	if err := m.Check(); err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	return nil
}

// cutPoint returns the length of the first chunk of data. data must hold either at least
// MaxChunkBytes or all the remaining bytes of the stream.
//
// cutPoint finds the same chunk boundaries as the FastCDC library's algorithm fastcdc-v1.0.0, at
// twice the speed. A test compares the two. The algorithm must not change, because the boundaries
// determine which chunks two releases share. Code that reads images does not depend on the
// algorithm.
func cutPoint(data []byte) int {
	n := min(len(data), manifest.MaxChunkBytes)
	if n <= manifest.MinChunkBytes {
		return n
	}
	mid := min(n, manifest.AverageChunkBytes)
	print, at := scan(0, data[manifest.MinChunkBytes:mid], shortMask)
	if at >= 0 {
		return manifest.MinChunkBytes + at
	}
	if _, at = scan(print, data[mid:n], longMask); at >= 0 {
		return mid + at
	}
	return n
}

// gears holds the gear table of the fingerprint, shifted left by 3, 2, 1 and 0 bits.
var gears = func() (g [4][256]uint64) {
	for i := range g {
		for b, v := range fastcdc.G {
			g[i][b] = v << (3 - i)
		}
	}
	return g
}()

// scan advances the rolling fingerprint over data until the fingerprint bits that mask selects are
// all zero, and returns that position. If there is no such position, it returns the final
// fingerprint and -1.
func scan(print uint64, data []byte, mask uint64) (uint64, int) {
	for i := 0; i < len(data); {
		var passed int
		print, passed = skim(print, data[i:], mask)
		i += passed
		for end := min(i+skimBytes, len(data)); i < end; i++ {
			if print = print<<1 + fastcdc.G[data[i]]; print&mask == 0 {
				return 0, i
			}
		}
	}
	return print, -1
}

// skimBytes is the number of bytes that skim processes per iteration.
const skimBytes = 8

// skim is a fast first pass of the search for a chunk boundary. It advances the rolling fingerprint
// over a prefix of data that certainly contains no boundary. It returns the fingerprint and the
// length of that prefix.
//
// For speed, skim shifts the fingerprint only once per four bytes. This extends the method of Xia
// et al. 2020, §3.7, which shifts once per two bytes. The intermediate fingerprints therefore lack
// their highest bits, so skim may also stop at a position that is not a boundary.
func skim(print uint64, data []byte, mask uint64) (_ uint64, passed int) {
	g := &gears
	m3, m2, m1 := mask<<3, mask<<2, mask<<1
	for ; passed < len(data)-skimBytes+1; passed += skimBytes {
		d := (*[skimBytes]byte)(data[passed:])
		p := print<<4 + g[0][d[0]]
		if p&m3 == 0 {
			break
		}
		if p += g[1][d[1]]; p&m2 == 0 {
			break
		}
		if p += g[2][d[2]]; p&m1 == 0 {
			break
		}
		if p += g[3][d[3]]; p&mask == 0 {
			break
		}
		if p = p<<4 + g[0][d[4]]; p&m3 == 0 {
			break
		}
		if p += g[1][d[5]]; p&m2 == 0 {
			break
		}
		if p += g[2][d[6]]; p&m1 == 0 {
			break
		}
		if p += g[3][d[7]]; p&mask == 0 {
			break
		}
		print = p
	}
	return print, passed
}
