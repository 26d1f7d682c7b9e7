package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// poolBatchBytes is how much Pool.Add writes between two syncs.
const poolBatchBytes = 64 << 20

// A Pool is a directory that stores the chunks of many images, each once, in a file that is named after
// its digest. Such images can be served and copied, but not run. A file gets its name only after it was
// synced. Calls of Add and Sweep must not overlap.
type Pool string

// PoolIn returns the pool in a node's directory of images.
func PoolIn(images string) Pool { return Pool(filepath.Join(images, "chunks")) }

func (p Pool) path(name string) string { return filepath.Join(string(p), name) }

// markerSuffix ends the name of a marker.
const markerSuffix = ".pooled"

// Marker returns the path of the empty file, next to the pool, that marks an image as stored in the pool.
func (p Pool) Marker(image manifest.Digest) string {
	return filepath.Join(filepath.Dir(string(p)), image.String()+markerSuffix)
}

// Has reports whether the pool has a chunk, without reading it.
func (p Pool) Has(c manifest.Chunk) bool {
	info, err := os.Lstat(p.path(c.Digest.String()))
	return err == nil && info.Mode().IsRegular() && info.Size() == int64(c.Bytes)
}

// Intact is like Has, but verifies the chunk. It removes a damaged one, so that it can be added again.
func (p Pool) Intact(c manifest.Chunk) bool {
	if !p.Has(c) {
		return false
	}
	data, err := os.ReadFile(p.path(c.Digest.String()))
	intact := err == nil && manifest.Sum(data) == c.Digest
	if !intact && !transient(err) {
		_ = os.Remove(p.path(c.Digest.String())) // otherwise the node removes it when it reads it
	}
	return intact
}

// Missing returns the indexes and the total size of the distinct chunks of m that the pool lacks.
func (p Pool) Missing(m *manifest.Manifest) (chunks []int, bytes int64) {
	seen := map[manifest.Digest]bool{}
	for n, c := range m.Chunks {
		if !seen[c.Digest] && !p.Has(c) {
			chunks, bytes = append(chunks, n), bytes+int64(c.Bytes)
		}
		seen[c.Digest] = true
	}
	return chunks, bytes
}

// Add stores the given chunks of m. The function read must return verified bytes. After an error, the
// chunks that were written before it are kept.
func (p Pool) Add(ctx context.Context, m *manifest.Manifest, chunks []int, read func(n int) ([]byte, error)) error {
	t, err := openTree(string(p), true, nil)
	if err != nil {
		return noSpace(fmt.Errorf("store chunks: %w", err))
	}
	var batch []string // written as ".NAME"
	size := 0
	for _, n := range chunks {
		var data []byte
		if err = ctx.Err(); err == nil {
			data, err = read(n)
		}
		name := m.Chunks[n].Digest.String()
		if err == nil {
			err = t.put("."+name, 0o400, data)
		}
		if err != nil {
			break
		}
		if batch, size = append(batch, name), size+len(data); size >= poolBatchBytes {
			if err, batch, size = p.publish(t, batch), nil, 0; err != nil {
				break
			}
		}
	}
	return noSpace(errors.Join(err, p.publish(t, batch), t.close()))
}

// publish syncs the temporary files of the named chunks, and renames them.
func (p Pool) publish(t *tree, names []string) error {
	all := errors.ErrUnsupported
	if len(names) > maxFileSyncs {
		all = t.syncAll()
	}
	for _, name := range names {
		err := all
		if errors.Is(all, errors.ErrUnsupported) {
			err = t.syncFile("." + name)
		}
		if err == nil {
			err = os.Rename(p.path("."+name), p.path(name))
		}
		if err != nil {
			return err
		}
	}
	return t.syncDir(".")
}

// Sweep removes all files except for the chunks of the given images.
func (p Pool) Sweep(keep []*manifest.Manifest) error {
	files, err := os.ReadDir(string(p))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	used := map[manifest.Digest]bool{}
	for _, m := range keep {
		for _, c := range m.Chunks {
			used[c.Digest] = true
		}
	}
	for _, f := range files {
		if d, invalid := manifest.ParseDigest(f.Name()); invalid != nil || !used[d] {
			err = errors.Join(err, os.RemoveAll(p.path(f.Name())))
		}
	}
	return err
}

// Open opens an image of the pool read-only. It counts as sealed if no chunk is missing. A chunk that
// turns out to be damaged is removed from the pool, so that it can be added again. log may be nil.
func (p Pool) Open(m *manifest.Manifest, log *slog.Logger) (*Image, error) {
	i, err := Open(Config{Dir: string(p), Manifest: m, Log: log, ReadOnly: true})
	if err != nil {
		return nil, err
	}
	files := &manifest.Manifest{Chunks: m.Chunks, Entries: make([]manifest.Entry, len(m.Chunks))}
	for n, c := range m.Chunks {
		files.Entries[n] = manifest.Entry{Path: c.Digest.String(), Kind: manifest.File, Bytes: uint64(c.Bytes)}
		if !p.Has(c) {
			i.heldChunks.drop(n)
		}
	}
	i.contents, i.pooled, i.sealed = newContents(files, i.t), true, i.Complete()
	return i, nil
}

// discard removes the damaged chunk n of a pooled image.
func (i *Image) discard(n int) {
	if err := i.t.remove(i.m.Entries[n].Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		i.log.Error("cannot remove a damaged chunk; an import will not replace it", "err", err)
	}
}
