package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Altered returns the paths of the files whose content no longer matches the manifest, and marks
// their corrupt chunks as missing. To save time, it reads only files that have the wrong size or
// were modified after the journal was last written. The journal is written when the image is sealed
// and whenever damage is found.
func (i *Image) Altered(ctx context.Context) ([]string, error) {
	if err := i.acquire(); err != nil {
		return nil, err
	}
	defer i.release()
	var sealed time.Time
	if i.journal != "" {
		st, err := os.Stat(i.journal)
		if err != nil {
			return nil, fmt.Errorf("read the modification time of the image's journal: %w", err)
		}
		sealed = st.ModTime()
	}
	var out []string
	t, done := i.t.withDirCache()
	defer done()
	for e := range i.m.Entries {
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		entry := &i.m.Entries[e]
		if entry.Kind != manifest.File || entry.Bytes == 0 {
			continue
		}
		if s, err := t.stat(entry.Path); err == nil && s.size == int64(entry.Bytes) && !s.modified.After(sealed) {
			continue
		}
		whole, err := i.readEntry(e)
		if err != nil {
			return out, err
		}
		if !whole {
			out = append(out, entry.Path)
		}
	}
	return out, nil
}

// readEntry reads the chunks that overlap entry e, and reports whether all of them match the
// manifest.
func (i *Image) readEntry(e int) (whole bool, err error) {
	whole = true
	buf := make([]byte, manifest.MaxChunkBytes)
	for n, end := i.chunksOf(e); n < end; n++ {
		_, err := i.ReadChunk(n, buf)
		if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNotHeld) {
			return false, err
		}
		whole = whole && err == nil
	}
	return whole, nil
}

// maxAdded limits the number of paths that Added returns. A longer list would not be useful.
const maxAdded = 100

// bytecodeFolder is Python's bytecode cache directory, whose contents Python can regenerate.
const bytecodeFolder = "__pycache__"

// Added returns the paths of files and directories in the image's directory that the manifest does
// not list.
func (i *Image) Added(ctx context.Context) ([]string, error) {
	if err := i.acquire(); err != nil {
		return nil, err
	}
	defer i.release()
	t, done := i.t.withDirCache()
	defer done()
	var out []string
	look := func(dir string) error {
		names, err := t.names(dir)
		for _, name := range names {
			if p := path.Join(dir, name); i.find(p) < 0 && name != bytecodeFolder && len(out) < maxAdded {
				out = append(out, p)
			}
		}
		return err
	}
	err := look(".")
	for e := range i.m.Entries {
		if entry := &i.m.Entries[e]; err == nil && ctx.Err() == nil && entry.Kind == manifest.Dir && path.Base(entry.Path) != bytecodeFolder {
			err = look(entry.Path)
		}
	}
	slices.Sort(out)
	return out, errors.Join(err, ctx.Err())
}
