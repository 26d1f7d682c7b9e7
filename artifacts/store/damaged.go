package store

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/internal/processors"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/sums"
)

// maxReaders bounds the goroutines that hash an image. A storage card is busy
// with one; an NVMe drive is not.
const maxReaders = 4

// chunksAtOnce is how many chunks one of them takes, to hash them side by side: a MiB mostly, four at most.
const chunksAtOnce = 16

// findDamaged hashes these chunks and returns those that are damaged. It stops at the
// first error of another kind, or when ctx ends. fromDisk is as in readChunk.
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
			t, done := b.t.pass()
			defer done()
			c := checker{contents: b, in: t, fromDisk: fromDisk, found: found}
			for err == nil {
				end := int(next.Add(chunksAtOnce))
				if end-chunksAtOnce >= len(chunks) {
					break
				}
				err = c.check(each, chunks[end-chunksAtOnce:min(end, len(chunks))])
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return bad, ctx.Err()
}

// A checker is one of the readers of findDamaged.
type checker struct {
	contents *contents
	in       *tree // its pass
	fromDisk bool
	found    func(damaged int)
	buf      []byte
}

// check reads some chunks and hashes them together.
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
