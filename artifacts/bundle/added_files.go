package bundle

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// entryAt returns the index of path in the sorted entries, or the index at which to insert it.
func entryAt(entries []manifest.Entry, path string) (int, bool) {
	return slices.BinarySearchFunc(entries, path, func(e manifest.Entry, p string) int { return strings.Compare(e.Path, p) })
}

// addSettings adds manifest.SettingsFile and manifest.MeasureFile to the tree, with the given
// encoded contents. Existing files with those names are replaced. If an argument is nil, the
// corresponding file is not added.
func (t *tree) addSettings(settings, measure []byte) error {
	if settings != nil {
		if _, err := manifest.ParseSettings(settings); err != nil {
			return fmt.Errorf("image %s: %w", t.path, err)
		}
		t.put(manifest.SettingsFile, settings)
	}
	if measure != nil {
		if _, err := manifest.ParseMeasure(measure); err != nil {
			return fmt.Errorf("image %s: %w", t.path, err)
		}
		t.put(manifest.MeasureFile, measure)
	}
	return nil
}

// put adds a file at the top level of the tree, replacing an existing one.
func (t *tree) put(name string, data []byte) {
	i, there := entryAt(t.entries, name)
	if !there {
		t.entries = slices.Insert(t.entries, i, manifest.Entry{})
	}
	t.bytes += int64(len(data)) - int64(t.entries[i].Bytes)
	t.entries[i] = manifest.Entry{Path: name, Kind: manifest.File, Mode: 0o644, Bytes: uint64(len(data))}
	t.from = sourceWith{t.from, name, data}
}

// A sourceWith is a source with one additional file in memory.
type sourceWith struct {
	source
	name string
	data []byte
}

func (s sourceWith) open(e *manifest.Entry) (treeFile, error) {
	if e.Path == s.name {
		return packedFile{io.NewSectionReader(bytes.NewReader(s.data), 0, int64(len(s.data)))}, nil
	}
	return s.source.open(e)
}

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

// addPackages adds syspkg.File to the tree, unless record is nil.
func (t *tree) addPackages(record []byte) error {
	if _, err := syspkg.Decode(record); err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	if record != nil {
		t.put(syspkg.File, record)
	}
	return nil
}

// Packages returns the verified record of an image's system packages. It is empty if the image has none.
func Packages(img Held) (syspkg.Record, error) {
	data, err := ReadFile(img, syspkg.File, syspkg.MaxBytes)
	if err != nil {
		return syspkg.Record{}, err
	}
	return syspkg.Decode(data)
}
