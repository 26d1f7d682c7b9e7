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
	// unchanged file only if the pool lacks one of its chunks. It reads all files after a reboot, once a week,
	// and on file systems whose change times can miss a write.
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
	x := fileindex.Index{Stamps: t.stamps(), Hashed: time.Now().Unix(), Boot: fileindex.BootID()}
	if x.Stamps == nil {
		return t.chunk(b.ctx, b.to.newCompressor, b.writeBlock)
	}
	path, u := filepath.Join(b.cache.Indexes, manifest.Sum([]byte(name)).Short()), &fileindex.Unchanged{}
	old := fileindex.Load(path)
	if old != nil && !old.Expired() {
		u = old.Compare(t.entries, x.Stamps)
	}
	t.armStamps(x.Stamps, u.Entries)
	if t.mostlyIn(u.Entries) {
		x.Hashed = old.Hashed
		x.Manifest, err = b.chunkChanged(t, u)
	} else {
		x.Manifest, err = t.chunk(b.ctx, b.to.newCompressor, b.writeBlock)
	}
	if err != nil {
		return nil, err
	}
	if err = os.MkdirAll(b.cache.Indexes, 0o700); err == nil {
		err = x.Save(path)
	}
	return x.Manifest, err
}

// directory returns the tree's source if it is a directory, and the names of the files that the build adds.
func (t *tree) directory() (files *directorySource, generated map[string]bool) {
	from, generated := t.from, map[string]bool{}
	for with, ok := from.(sourceWith); ok; with, ok = from.(sourceWith) {
		from, generated[with.name] = with.source, true
	}
	files, _ = from.(*directorySource)
	return files, generated
}

// stamps returns the stamp of each file, or nil if the tree is a plain archive. Call it before reading them.
func (t *tree) stamps() []fileindex.Stamp {
	files, generated := t.directory()
	if files == nil && !t.container {
		return nil
	}
	all, settled := make([]fileindex.Stamp, len(t.entries)), time.Now().Add(-settleTime)
	for e, entry := range t.entries {
		if entry.Bytes == 0 || generated[entry.Path] {
			continue
		}
		if files == nil {
			if strings.HasPrefix(entry.Path, containerLayers) { // its name is its verified digest
				all[e] = 1
			}
			continue
		}
		if st, err := files.stat(entry.Path); err == nil && st.Ctim.Nano() < settled.UnixNano() {
			all[e] = fileindex.StampOf(&st) // otherwise the file is read, which reports any error
		}
	}
	for p, c := range t.compiled { // the header holds the hash of the source
		e, _ := entryAt(t.entries, p)
		if source, _ := entryAt(t.entries, c.source.Path); c.source.Bytes > 0 {
			all[e] = all[e].With(all[source])
		} else {
			all[e] = all[e].With(1)
		}
	}
	return all
}

// armStamps clears each new stamp that a later change of its file might leave as it is. The stamps of the
// unchanged entries have passed this check before. Call it before reading the files.
func (t *tree) armStamps(stamps []fileindex.Stamp, unchanged manifest.Bitmap) {
	files, _ := t.directory()
	armed := func(p string) (ok bool) {
		files.withDescriptor(p, func(fd int) { ok = armChangeTime(fd) })
		return ok
	}
	for e, entry := range t.entries {
		if files == nil || stamps[e] == 0 || unchanged.Has(e) {
			continue
		}
		if c, compiled := t.compiled[entry.Path]; !armed(entry.Path) || compiled && !armed(c.source.Path) {
			stamps[e] = 0
		}
	}
}

// mostlyIn reports whether the given entries hold so much of the tree that skipping them saves time.
func (t *tree) mostlyIn(entries manifest.Bitmap) bool {
	rest := t.bytes
	for _, e := range entries.All() {
		rest -= int64(t.entries[e].Bytes)
	}
	return rest < t.bytes && rest <= t.bytes/maxChangedShare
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
		f, err := s.tree.open(entry)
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
