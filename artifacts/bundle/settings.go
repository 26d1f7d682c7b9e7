package bundle

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// entryAt is where sorted entries have a file, or would.
func entryAt(entries []manifest.Entry, path string) (int, bool) {
	return slices.BinarySearchFunc(entries, path, func(e manifest.Entry, p string) int { return strings.Compare(e.Path, p) })
}

// settle adds encoded settings and an encoded measure to the tree, in place of those that it has; nil adds nothing.
func (t *tree) settle(settings, measure []byte) error {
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

func (t *tree) put(path string, data []byte) {
	i, there := entryAt(t.entries, path)
	if !there {
		t.entries = slices.Insert(t.entries, i, manifest.Entry{})
	}
	t.bytes += int64(len(data)) - int64(t.entries[i].Bytes)
	t.entries[i] = manifest.Entry{Path: path, Kind: manifest.File, Mode: 0o644, Bytes: uint64(len(data))}
	t.from = settledSource{t.from, path, data}
}

// A settledSource has one more file.
type settledSource struct {
	source
	path string
	data []byte
}

func (s settledSource) open(e *manifest.Entry) (treeFile, error) {
	if e.Path == s.path {
		return memoryFile{bytes.NewReader(s.data)}, nil
	}
	return s.source.open(e)
}

type memoryFile struct{ *bytes.Reader }

// Close implements io.Closer.
func (memoryFile) Close() error { return nil }
