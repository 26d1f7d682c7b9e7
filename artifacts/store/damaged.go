package store

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/internal/processors"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/sums"
)

// maxReaders limits the goroutines that hash an image. One saturates an SD card, but not an NVMe
// drive.
const maxReaders = 4

// hashBatchChunks is how many chunks a reader hashes together. That is typically 1 MiB and at most
// 4 MiB.
const hashBatchChunks = 16

// findDamaged hashes the given chunks and returns those that are corrupt. It stops at the first
// error that does not indicate corruption, or when ctx ends. If fromDisk is set, small files are
// read from the disk instead of the page cache.
func (b *contents) findDamaged(ctx context.Context, chunks []int, fromDisk bool) (bad manifest.Bitmap, err error) {
	var next atomic.Int64
	var mu sync.Mutex // guards bad
	found := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		bad = bad.With(n)
	}
	g, each := errgroup.WithContext(ctx)
	for range min(maxReaders, processors.All, len(chunks)) {
		g.Go(func() (err error) {
			t, done := b.t.withDirCache()
			defer done()
			c := checker{contents: b, in: t, fromDisk: fromDisk, found: found}
			for err == nil {
				end := int(next.Add(hashBatchChunks))
				if end-hashBatchChunks >= len(chunks) {
					break
				}
				err = c.check(each, chunks[end-hashBatchChunks:min(end, len(chunks))])
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return bad, ctx.Err()
}

// A checker is the state of one goroutine of findDamaged.
type checker struct {
	contents *contents
	in       *tree // with the goroutine's own directory cache
	fromDisk bool
	found    func(damaged int)
	buf      []byte
}

// check reads the given chunks, hashes them together, and calls c.found for each corrupt chunk.
func (c *checker) check(ctx context.Context, chunks []int) error {
	all, bytes := c.contents.m.Chunks, 0
	for _, n := range chunks {
		bytes += int(all[n].Bytes)
	}
	c.buf = slices.Grow(c.buf[:0], bytes)
	parts, rest := make([][]byte, len(chunks)), c.buf[:bytes]
	for k, n := range chunks {
		if err := ctx.Err(); err != nil {
			return err
		}
		parts[k], rest = rest[:all[n].Bytes], rest[all[n].Bytes:]
		if err := c.contents.readChunk(c.in, n, parts[k], c.fromDisk); errors.Is(err, ErrDamaged) {
			c.found(n)
		} else if err != nil {
			return err
		}
	}
	for k, sum := range sums.Of(parts) {
		if c.contents.differs(chunks[k], sum) {
			c.found(chunks[k])
		}
	}
	return nil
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
		return i.straysIn(t, dir, func(p string) error {
			if path.Base(p) != bytecodeFolder && len(out) < maxAdded {
				out = append(out, p)
			}
			return nil
		})
	}
	err := errors.Join(t.scanMounts(), look("."))
	for e := range i.m.Entries {
		if entry := &i.m.Entries[e]; err == nil && ctx.Err() == nil && entry.Kind == manifest.Dir && !t.isPlaceholder(entry) && path.Base(entry.Path) != bytecodeFolder {
			err = look(entry.Path)
		}
	}
	slices.Sort(out)
	return out, errors.Join(err, ctx.Err())
}
