package bundle

import (
	"context"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/internal/processors"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/sums"
)

const (
	// blockBytes is the amount of a stream that is processed at once. The bytes after a block's
	// last chunk boundary, which are less than a chunk, are copied to the next block.
	blockBytes = 1 << 20
	// maxWorkers bounds the goroutines that hash and compress, and thus the memory. With more
	// workers, reading and chunking would be the bottleneck.
	maxWorkers = 8
)

// A block is a sequence of complete chunks that passes through chunkStream.
type block struct {
	buf        []byte           // reused; holds blockBytes plus one chunk
	data       []byte           // the concatenated chunks
	chunks     []manifest.Chunk // the chunks of data; a worker fills in the digests
	compressed [][]byte         // parallel to chunks: the compressed form, or empty
	ready      chan struct{}    // receives one value when the worker has finished
}

// A compressor appends the compressed form of a chunk to the empty buf. It appends nothing if the
// chunk should stay uncompressed. It is not safe for concurrent use.
type compressor func(c manifest.Chunk, data, buf []byte) []byte

// chunkStream reads r to its end, splits the data into chunks and hashes the chunks in parallel. It
// groups the chunks into blocks and calls the function take for each block, in stream order and
// from a single goroutine. That function must not retain the block. If the function pack is not
// nil, each worker calls it once to get a compressor for the worker's chunks. No goroutine outlives
// the call.
func chunkStream(ctx context.Context, r io.Reader, pack func() compressor, take func(*block) error) error {
	g, ctx := errgroup.WithContext(ctx)
	workers := min(processors.All, maxWorkers)
	// Each channel has capacity for all blocks, so a send never blocks. The number of free blocks
	// provides the backpressure.
	blocks := 2*workers + 2
	free, work, order := make(chan *block, blocks), make(chan *block, blocks), make(chan *block, blocks)
	for range blocks {
		free <- &block{ready: make(chan struct{}, 1)}
	}
	g.Go(func() error {
		defer close(order)
		defer close(work)
		return cutBlocks(ctx, r, free, work, order)
	})
	for range workers {
		g.Go(func() error {
			var p compressor
			if pack != nil {
				p = pack()
			}
			for b := range work {
				b.hashChunks(p)
				b.ready <- struct{}{}
			}
			return nil
		})
	}
	g.Go(func() error {
		for b := range order {
			<-b.ready
			if err := take(b); err != nil {
				return err
			}
			free <- b
		}
		return nil
	})
	return g.Wait()
}

// cutBlocks takes blocks from the channel named free and fills them with data from r. It sends each
// block to two channels: the work channel, which the workers read, and the order channel, which
// preserves the stream order for the consumer.
func cutBlocks(ctx context.Context, r io.Reader, free <-chan *block, work, order chan<- *block) error {
	var rest []byte // the previous block's bytes after its last chunk boundary
	for {
		var b *block
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case b = <-free:
		}
		if b.buf == nil {
			b.buf = make([]byte, blockBytes+manifest.MaxChunkBytes)
		}
		n := copy(b.buf, rest)
		read, err := io.ReadFull(r, b.buf[n:])
		last := err == io.EOF || err == io.ErrUnexpectedEOF
		if err != nil && !last {
			return err
		}
		rest = b.cut(b.buf[:n+read], last)
		if len(b.chunks) > 0 {
			work <- b
			order <- b
		}
		if last {
			return nil
		}
	}
}

// cut splits data into chunks, stores the chunks in b, and returns the remaining bytes. The
// remainder is shorter than the maximum chunk size. If last is true, the remainder is empty.
//
// The remainder is valid until b is reused. chunkStream uses at least three blocks, so b is never
// reused before the next block has been filled.
func (b *block) cut(data []byte, last bool) (rest []byte) {
	b.chunks = b.chunks[:0]
	at := 0
	for len(data)-at >= manifest.MaxChunkBytes || last && at < len(data) {
		n := cutPoint(data[at:])
		b.chunks = append(b.chunks, manifest.Chunk{Bytes: uint32(n)})
		at += n
	}
	b.data = data[:at]
	return data[at:]
}

// hashChunks hashes all chunks, and compresses them with p unless p is nil.
func (b *block) hashChunks(p compressor) {
	for len(b.compressed) < len(b.chunks) {
		b.compressed = append(b.compressed, nil)
	}
	parts := make([][]byte, len(b.chunks))
	data := b.data
	for i, c := range b.chunks {
		parts[i], data = data[:c.Bytes], data[c.Bytes:]
	}
	for i, sum := range sums.Of(parts) {
		b.chunks[i].Digest = sum
	}
	for i, part := range parts {
		if p != nil {
			b.compressed[i] = p(b.chunks[i], part, slices.Grow(b.compressed[i][:0], len(part)))
		}
	}
}
