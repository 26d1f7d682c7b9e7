package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Cache makes the cost of a build depend on what has changed. It has no effect on the release.
type Cache struct {
	// Pool is the absolute path of a store.Pool, and Has is its method. The bundle omits the chunks that
	// the pool has, and is then thin: it works only on this machine, while the pool has them.
	Pool string
	Has  func(manifest.Chunk) bool
	// Indexes is a directory in which builds record the state of their input files. A later build reads an
	// unchanged file only if the pool lacks one of its chunks.
	Indexes string
}

const (
	// settleTime is how old a file's last change must be before its stamp is trusted. It exceeds a tick
	// of the kernel's clock, within which a further change would leave the stamp as it is.
	settleTime = 50 * time.Millisecond
	// maxChangedShare is the inverse of the share of changed bytes from which reading everything in parallel
	// is faster.
	maxChangedShare = 2
)

// chunkCached writes the chunks of a tree and returns its manifest, using and updating the named index.
func (b *build) chunkCached(t *tree, name string) (m *manifest.Manifest, err error) {
	path, stamps := filepath.Join(b.cache.Indexes, manifest.Sum([]byte(name)).Short()), t.stamps()
	if u := t.unchangedSince(path, stamps); u != nil {
		m, err = b.chunkChanged(t, u)
	} else {
		m, err = t.chunk(b.ctx, b.to.newCompressor, b.writeBlock)
	}
	if err != nil || stamps == nil {
		return m, err
	}
	if err = os.MkdirAll(b.cache.Indexes, 0o700); err == nil {
		err = fileindex.Index{Manifest: m, Stamps: stamps}.Save(path)
	}
	return m, err
}

// stamps returns the stamp of each file, or nil if the tree is a plain archive. Call it before reading them.
func (t *tree) stamps() []fileindex.Stamp {
	from, generated := t.from, map[string]bool{}
	for with, ok := from.(sourceWith); ok; with, ok = from.(sourceWith) {
		from, generated[with.name] = with.source, true
	}
	files, ok := from.(*directorySource)
	if !ok && !t.container {
		return nil
	}
	all, settled := make([]fileindex.Stamp, len(t.entries)), time.Now().Add(-settleTime)
	for e, entry := range t.entries {
		if entry.Bytes == 0 || generated[entry.Path] {
			continue
		}
		if !ok {
			if strings.HasPrefix(entry.Path, containerLayers) { // its name is its verified digest
				all[e] = 1
			}
			continue
		}
		var st unix.Stat_t
		dir, base, err := files.parentDir(entry.Path)
		if err == nil && unix.Fstatat(dir, base, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && st.Ctim.Nano() < settled.UnixNano() {
			all[e] = fileindex.StampOf(&st) // otherwise the file is read, which reports any error
		}
	}
	return all
}

// unchangedSince compares the tree with the index at path. It returns nil if little is unchanged.
func (t *tree) unchangedSince(path string, stamps []fileindex.Stamp) *fileindex.Unchanged {
	x := fileindex.Load(path)
	if x == nil || stamps == nil {
		return nil
	}
	u, changed := x.Compare(t.entries, stamps), t.bytes
	for _, e := range u.Entries.All() {
		changed -= int64(t.entries[e].Bytes)
	}
	if changed > t.bytes/maxChangedShare {
		return nil
	}
	return u
}

// chunkChanged is like tree.chunk, but takes unchanged chunks from the index. The result is the same, because
// the end of a chunk depends only on its own bytes and on the byte that follows.
func (b *build) chunkChanged(t *tree, u *fileindex.Unchanged) (*manifest.Manifest, error) {
	m, in := t.newManifest(), newStreamAt(t)
	pack := b.to.newCompressor()
	buf, k := make([]byte, manifest.MaxChunkBytes), &block{}
	var ahead []byte // the bytes that were read beyond the last chunk
	for at := int64(0); at < t.bytes; {
		c, after := u.ChunkAt(at)
		if after <= 0 || !b.to.omit(c) {
			kept := copy(buf, ahead)
			ahead = buf[:min(int64(len(buf)), t.bytes-at)]
			if err := errors.Join(context.Cause(b.ctx), in.read(ahead[kept:], at+int64(kept))); err != nil {
				return nil, err
			}
			k.data = ahead[:cutPoint(ahead)]
			k.chunks = []manifest.Chunk{{Bytes: uint32(len(k.data))}}
			k.hashChunks(pack)
			if err := b.to.writeBlock(k); err != nil {
				return nil, err
			}
			c = k.chunks[0]
		}
		m.Chunks, ahead, at = append(m.Chunks, c), ahead[min(len(ahead), int(c.Bytes)):], at+int64(c.Bytes)
		b.advance(int64(c.Bytes))
	}
	return m, t.checkRead(m)
}

// A streamAt reads any part of a tree's stream.
type streamAt struct {
	tree *tree
	ends []int64 // by entry: the offset after its content
}

func newStreamAt(t *tree) streamAt {
	s, at := streamAt{t, make([]int64, len(t.entries))}, int64(0)
	for e := range t.entries {
		at += int64(t.entries[e].Bytes)
		s.ends[e] = at
	}
	return s
}

// read fills b with the bytes at an offset.
func (s streamAt) read(b []byte, at int64) error {
	for len(b) > 0 {
		e := sort.Search(len(s.ends), func(e int) bool { return s.ends[e] > at })
		entry, left := &s.tree.entries[e], s.ends[e]-at
		f, err := s.tree.from.open(entry)
		if err != nil {
			return err
		}
		n, err := f.ReadAt(b[:min(int64(len(b)), left)], int64(entry.Bytes)-left)
		if errors.Is(err, io.EOF) {
			err = changedError(s.tree.path, entry.Path)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		b, at = b[n:], at+int64(n)
	}
	return nil
}

// Thin reports whether the bundle refers to chunks outside its file; see Cache.
func (b *Bundle) Thin() bool { return b.index.Format == ThinFormat }

// readPooled reads a chunk that a thin bundle omits.
func (b *Bundle) readPooled(c manifest.Chunk) ([]byte, error) {
	data := make([]byte, c.Bytes)
	f, err := os.OpenFile(filepath.Join(b.index.Pool, c.Digest.String()), os.O_RDONLY|openFlags, 0)
	if err == nil {
		_, err = f.ReadAt(data, 0)
		err = errors.Join(err, f.Close())
	}
	if err == nil && manifest.Sum(data) != c.Digest {
		err = manifest.ErrDigest
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s holds only what had changed, and the rest is not in the store that it was built for (%w); "+
			"ship the release again, or build a whole file with -o", ErrNotHeld, b.path, err)
	}
	return data, nil
}
