package delta

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Comparison describes the parts of a new image that an old image lacks, based only on their
// manifests.
type Comparison struct {
	Bytes   int64 // size of the new image
	Missing int64 // total size of the distinct chunks that the old image lacks
	Chunks  int   // number of those chunks
	// Files lists the files that overlap missing chunks, by decreasing missing bytes.
	Files []FileChange
}

// A FileChange is a file of the new image with content that the old image lacks.
type FileChange struct {
	Path    string
	Entry   int   // index in the newer manifest's entries
	Bytes   int64 // size of the file
	Missing int64 // bytes of the file that lie in missing chunks
	New     bool  // the older image has no file of this name
}

// Compare returns the parts of the new image, given as fresh, that the old image lacks.
func Compare(old, fresh *manifest.Manifest) *Comparison {
	c := &Comparison{Bytes: fresh.Bytes()}
	has, before, layout := digests(old), files(old), manifest.NewLayout(fresh)
	missing := map[int]int64{} // by entry
	for n, chunk := range fresh.Chunks {
		if has[chunk.Digest] {
			continue
		}
		has[chunk.Digest] = true
		c.Chunks++
		c.Missing += int64(chunk.Bytes)
		for _, x := range layout.Extents(n) {
			missing[x.Entry] += x.Bytes
		}
	}
	for e, n := range missing {
		entry := &fresh.Entries[e]
		_, known := before[entry.Path]
		c.Files = append(c.Files, FileChange{Path: entry.Path, Entry: e, Bytes: int64(entry.Bytes), Missing: n, New: !known})
	}
	slices.SortStableFunc(c.Files, func(a, b FileChange) int {
		return cmp.Or(cmp.Compare(b.Missing, a.Missing), cmp.Compare(a.Entry, b.Entry))
	})
	return c
}
