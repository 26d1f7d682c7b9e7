package bundle

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// settingsAt is where sorted entries have the file with settings, or would.
func settingsAt(entries []manifest.Entry) (int, bool) {
	return slices.BinarySearchFunc(entries, manifest.SettingsFile, func(e manifest.Entry, p string) int { return strings.Compare(e.Path, p) })
}

// settle adds encoded settings to the tree, in place of those that it has; nil adds nothing.
func (t *tree) settle(settings []byte) error {
	if settings == nil {
		return nil
	}
	if _, err := manifest.ParseSettings(settings); err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	i, there := settingsAt(t.entries)
	if !there {
		t.entries = slices.Insert(t.entries, i, manifest.Entry{})
	}
	t.bytes += int64(len(settings)) - int64(t.entries[i].Bytes)
	t.entries[i] = manifest.Entry{Path: manifest.SettingsFile, Kind: manifest.File, Mode: 0o644, Bytes: uint64(len(settings))}
	t.from = settledSource{t.from, settings}
	return nil
}

// A settledSource has the file with settings, too.
type settledSource struct {
	source
	settings []byte
}

func (s settledSource) open(e *manifest.Entry) (treeFile, error) {
	if e.Path == manifest.SettingsFile {
		return memoryFile{bytes.NewReader(s.settings)}, nil
	}
	return s.source.open(e)
}

type memoryFile struct{ *bytes.Reader }

// Close implements io.Closer.
func (memoryFile) Close() error { return nil }
