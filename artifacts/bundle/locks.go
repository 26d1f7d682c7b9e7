package bundle

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// LocksFile is the file in an image that records the dependencies pinned by the build's lock
	// files. Older builds could not read a provenance with an added field. A file is signed and
	// transferred with the image, and robots need not understand it.
	LocksFile = ".starling-locks.json"
	// MaxLocksBytes bounds LocksFile. It is enough for about 50,000 dependencies.
	MaxLocksBytes = 2 << 20
)

// addLocks adds LocksFile to the tree, unless record is nil.
func (t *tree) addLocks(record []byte) error {
	if len(record) > MaxLocksBytes {
		return fmt.Errorf("image %s: the lockfile record exceeds the limit of %d bytes", t.path, MaxLocksBytes)
	}
	if record != nil {
		t.put(LocksFile, record)
	}
	return nil
}

// HasLocks reports whether an image has a LocksFile.
func HasLocks(m *manifest.Manifest) bool {
	i, there := entryAt(m.Entries, LocksFile)
	return there && m.Entries[i].Kind == manifest.File
}

// Locks returns the verified contents of an image's LocksFile, or nil if it has none.
func Locks(img Held) ([]byte, error) { return ReadFile(img, LocksFile, MaxLocksBytes) }

// ReadFile returns the verified contents of a file of at most limit bytes in an image. It returns
// nil if the image has no such file.
func ReadFile(img Held, name string, limit uint64) ([]byte, error) {
	m := img.Manifest()
	entry, there := entryAt(m.Entries, name)
	if !there || m.Entries[entry].Kind != manifest.File {
		return nil, nil
	}
	if n := m.Entries[entry].Bytes; n > limit {
		return nil, fmt.Errorf("%s has %d bytes, the limit is %d", name, n, limit)
	}
	out, layout := make([]byte, m.Entries[entry].Bytes), manifest.NewLayout(m)
	for n, left := 0, int64(len(out)); n < len(m.Chunks) && left > 0; n++ {
		at := int64(0)
		for _, x := range layout.Extents(n) {
			if x.Entry == entry {
				data, err := img.ReadChunk(n, nil)
				if err != nil {
					return nil, fmt.Errorf("read %s: %w", name, err)
				}
				left -= int64(copy(out[x.Offset:], data[at:at+x.Bytes]))
			}
			at += x.Bytes
		}
	}
	return out, nil
}
