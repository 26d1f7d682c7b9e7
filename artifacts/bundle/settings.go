package bundle

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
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
		return memoryFile{bytes.NewReader(s.data)}, nil
	}
	return s.source.open(e)
}

type memoryFile struct{ *bytes.Reader }

// Close implements io.Closer.
func (memoryFile) Close() error { return nil }
