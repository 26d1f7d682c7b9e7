package releasecmd

import (
	"context"
	"crypto/sha256"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// changedFiles omits the files that merely share a chunk with a changed file. Manifests have no digests of
// files, so files of the same size are read. They are returned as unknown if an image is unavailable.
func changedFiles(ctx context.Context, files []delta.FileChange, from, to *manifest.Manifest, old, fresh *comparedRelease) (changed, unknown []delta.FileChange, err error) {
	sizes, sameSize := map[string]int64{}, map[string]bool{}
	for _, e := range from.Entries {
		sizes[e.Path] = int64(e.Bytes)
	}
	for _, f := range files {
		if sizes[f.Path] == f.Bytes {
			sameSize[f.Path] = true
		}
	}
	if len(sameSize) == 0 {
		return files, nil, nil
	}
	before, err := old.fileSums(ctx, from, sameSize)
	if err != nil {
		return nil, nil, err
	}
	after, err := fresh.fileSums(ctx, to, sameSize)
	for _, f := range files {
		if sameSize[f.Path] && (before == nil || after == nil) {
			unknown = append(unknown, f)
		} else if !sameSize[f.Path] || before[f.Path] != after[f.Path] {
			changed = append(changed, f)
		}
	}
	return changed, unknown, err
}

// fileSums returns the digests of the wanted files, or nil if this machine does not have the image m.
func (s *comparedRelease) fileSums(ctx context.Context, m *manifest.Manifest, wanted map[string]bool) (_ map[string]manifest.Digest, err error) {
	var img bundle.Held
	if s.file != nil {
		img, err = s.file.Image(m.Digest())
	} else if stored, unavailable := s.agent.OpenImage(ctx, m.Digest()); unavailable == nil {
		defer stored.Close() // open for reading only
		img = stored
	}
	if img == nil || err != nil {
		return nil, err
	}
	sums, layout, sum := map[string]manifest.Digest{}, manifest.NewLayout(m), sha256.New()
	for n := 0; n < len(m.Chunks) && ctx.Err() == nil; n++ {
		var data []byte
		var at int64
		for _, x := range layout.Extents(n) {
			if e := &m.Entries[x.Entry]; wanted[e.Path] {
				if data == nil {
					if data, err = img.ReadChunk(n, nil); err != nil {
						return nil, err
					}
				}
				if sum.Write(data[at : at+x.Bytes]); x.Offset+x.Bytes == int64(e.Bytes) {
					sums[e.Path] = manifest.Digest(sum.Sum(nil))
					sum.Reset()
				}
			}
			at += x.Bytes
		}
	}
	return sums, ctx.Err()
}
