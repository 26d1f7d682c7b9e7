package bundle

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/internal/noise"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

var errChunks = fmt.Errorf("%w: more than %d different chunks; make two components of it", canonical.ErrTooLarge, MaxChunks)

// A writer writes a bundle as its images are read, each chunk once.
type writer struct {
	path   string // of the bundle, for errors
	file   *os.File
	out    *bufio.Writer // to file
	bytes  uint64        // of data written
	disk   writeback     // of file
	stored []uint32      // as index.Stored
	plain  bool          // chunks are stored as they are

	mu   sync.Mutex                   // guards seen: packers ask, the one who writes adds
	seen map[manifest.Digest]struct{} // chunks written
}

// newWriter starts the bundle that is to be at path in the empty file f. What is written
// is f's after finish; settle must be called in any case.
func newWriter(path string, f *os.File, plain bool) *writer {
	w := &writer{path: path, file: f, disk: newWriteback(f), out: bufio.NewWriterSize(f, blockBytes/2), plain: plain, seen: map[manifest.Digest]struct{}{}}
	_, _ = w.out.Write(make([]byte, headerBytes)) // finish fills it in; an error comes again
	return w
}

func (w *writer) holds(d manifest.Digest) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, ok := w.seen[d]
	return ok
}

// packer returns one for chunkStream. What zstd makes of a chunk does not depend on the
// chunks before it, and so not on how many packers there are.
func (w *writer) packer() packer {
	z, err := newEncoder()
	if err != nil {
		panic(err) // its options are wrong
	}
	return func(k manifest.Chunk, data, buf []byte) []byte {
		if noise.Is(data) || w.holds(k.Digest) {
			return buf
		}
		if buf = z.EncodeAll(data, buf); len(buf) > len(data)-len(data)*SavePermille/1000 || len(buf) >= len(data) {
			return buf[:0]
		}
		return buf
	}
}

// newEncoder makes an encoder of the fastest level, which lets go quickly of what
// cannot be compressed. It is not closed: without a stream it holds memory only.
func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
}

// take writes the chunks of b that are new. Those that follow each other and stay as they are go in
// one write, which passes the buffer by if it is long.
func (w *writer) take(b *block) error {
	from, to := 0, 0 // what of b.data is still to be written as it is
	for i, k := range b.chunks {
		var instead []byte
		switch {
		case w.holds(k.Digest):
		case len(w.stored) == MaxChunks:
			return errChunks
		case len(b.packed[i]) == 0:
			w.list(k.Digest, k.Bytes)
			to += int(k.Bytes)
			continue
		default:
			instead = b.packed[i]
			w.list(k.Digest, uint32(len(instead)))
		}
		if err := cmp.Or(w.write(b.data[from:to]), w.write(instead)); err != nil {
			return err
		}
		to += int(k.Bytes)
		from = to
	}
	return w.write(b.data[from:to])
}

// list notes the next chunk of the data, which takes so many bytes there.
func (w *writer) list(d manifest.Digest, stored uint32) {
	w.mu.Lock()
	w.seen[d] = struct{}{}
	w.mu.Unlock()
	w.stored = append(w.stored, stored)
}

// write appends to the data.
func (w *writer) write(part []byte) error {
	w.bytes += uint64(len(part))
	_, err := w.out.Write(part)
	if err == nil {
		err = w.disk.grown(headerBytes + int64(w.bytes) - int64(w.out.Buffered()))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	return nil
}

// settle returns when nothing works on the file any more.
func (w *writer) settle() error {
	if err := w.disk.wait(); err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	return nil
}

// finish ends the file with the index x.
func (w *writer) finish(x *index) error {
	if err := w.out.Flush(); err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	if err := finish(w.file, w.bytes, x); err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	return nil
}
