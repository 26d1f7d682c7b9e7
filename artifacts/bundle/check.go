package bundle

import (
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// chunkRecordBytes is the largest size of one chunk's entry in an encoded manifest.
const chunkRecordBytes = 40

// Check returns the error that Build would return for spec, without writing a bundle. It normally
// does not read the content of the files. It does so only if the release is close to a limit that
// depends on the content, such as the number of chunks.
func Check(ctx context.Context, spec Spec) error {
	b := &build{ctx: ctx, images: map[string]*image{}}
	defer b.close()
	if err := b.open(spec); err != nil {
		return err
	}
	if err := b.validate(spec); err != nil || !b.nearChunkLimits() {
		return err
	}
	chunks := map[manifest.Digest]bool{}
	_, err := b.assembleRelease(spec, func(i *image) (m *manifest.Manifest, err error) {
		if i.built != nil {
			m = i.built.Manifest()
		} else if m, err = i.tree.chunk(ctx, nil, func(*block) error { return nil }); err != nil {
			return nil, err
		}
		for _, c := range m.Chunks {
			chunks[c.Digest] = true
		}
		if len(chunks) > MaxChunks {
			return nil, errChunks
		}
		return m, nil
	})
	return err
}

// validate assembles the release using manifests that list no chunks. This finds every error that
// does not depend on file content, before any content is read.
func (b *build) validate(spec Spec) error {
	r, err := b.assembleRelease(spec, func(i *image) (*manifest.Manifest, error) {
		if i.built != nil {
			return i.built.Manifest(), nil
		}
		if err := i.tree.checkLimits(); err != nil { // settings and locks were added
			return nil, err
		}
		return &manifest.Manifest{Format: manifest.FormatOf(i.tree.entries), Entries: i.tree.entries}, nil
	})
	if err != nil {
		return err
	}
	// The index is discarded, and its size does not depend on the key.
	_, err = newIndex(r, spec, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	return err
}

// nearChunkLimits estimates whether the release has too many chunks for a bundle or for a manifest,
// assuming that all chunks have the average size. It must be called after validate, because it uses
// the manifests that validate creates.
func (b *build) nearChunkLimits() bool {
	chunks := b.total / manifest.AverageChunkBytes
	for _, i := range b.images {
		if int64(len(i.encoded))+chunks*chunkRecordBytes > manifest.MaxBytes {
			return true
		}
	}
	return chunks > MaxChunks
}

// maxImageBytes bounds the total size of an image's files.
const maxImageBytes = manifest.MaxPieces * manifest.MaxPieceBytes

// checkLimits rejects a tree with more entries or bytes than an image can hold.
func (t *tree) checkLimits() error {
	switch {
	case len(t.entries) > manifest.MaxEntries:
		return fmt.Errorf("image %s: %w", t.path, errNames)
	case uint64(t.bytes) > maxImageBytes: // unsigned, because a sparse file can overflow the sum
		return fmt.Errorf("image %s: the files total more than the limit of %d GiB; "+
			"remove large files, or split the software into several components", t.path, int64(maxImageBytes>>30))
	}
	return nil
}

var errNames = fmt.Errorf("more than %d files, directories and links; combine them into fewer files", manifest.MaxEntries)
