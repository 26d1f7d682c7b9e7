package bundle

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/internal/noise"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

var errChunks = fmt.Errorf("%w: more than %d different chunks; split the software into several components", canonical.ErrTooLarge, MaxChunks)

// A writer writes a bundle while its images are read, and stores each chunk once.
type writer struct {
	path   string // the bundle's path, for errors
	file   *os.File
	out    *bufio.Writer // buffers file
	bytes  uint64        // length of the data written so far
	disk   writeback     // flushes file in the background
	stored []uint32      // becomes index.Stored
	plain  bool          // store chunks uncompressed
	cache  *Cache        // may be nil

	mu   sync.Mutex                   // guards seen, which compressors read concurrently
	seen map[manifest.Digest]struct{} // chunks already written
}

// newWriter starts writing a bundle to the empty file f. path is the bundle's final name. The file
// is complete after a call to the finish method. The caller must always call the wait method, even
// after an error.
func newWriter(path string, f *os.File, plain bool) *writer {
	w := &writer{path: path, file: f, disk: newWriteback(f), out: bufio.NewWriterSize(f, blockBytes/2), plain: plain, seen: map[manifest.Digest]struct{}{}}
	_, _ = w.out.Write(make([]byte, headerBytes)) // finish fills it in; a later write repeats any error
	return w
}

func (w *writer) hasChunk(d manifest.Digest) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, ok := w.seen[d]
	return ok
}

// newCompressor returns a compressor for chunkStream, or nil if chunks are stored uncompressed. Each
// chunk is compressed independently, so the output does not depend on the number of compressors.
func (w *writer) newCompressor() compressor {
	if w.plain {
		return nil
	}
	z, err := newEncoder()
	if err != nil {
		panic(err) // only invalid options cause this
	}
	return func(k manifest.Chunk, data, buf []byte) []byte {
		if noise.Is(data) || w.hasChunk(k.Digest) || w.cache != nil && w.cache.Has(k) {
			return buf
		}
		if buf = z.EncodeAll(data, buf); len(buf) > len(data)-len(data)*SavePermille/1000 || len(buf) >= len(data) {
			return buf[:0]
		}
		return buf
	}
}

// newEncoder returns a zstd encoder at the fastest level, which gives up quickly on incompressible
// data. The encoder need not be closed, because it is not attached to an output stream and holds
// only memory.
func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
}

// writeBlock writes the chunks of b that are not in the bundle yet. Consecutive uncompressed chunks
// are combined into one write. A large write bypasses the output buffer.
func (w *writer) writeBlock(b *block) error {
	from, to := 0, 0 // range of b.data that is waiting to be written uncompressed
	for i, k := range b.chunks {
		var instead []byte
		switch {
		case w.omit(k):
		case len(w.stored) == MaxChunks:
			return errChunks
		case len(b.compressed[i]) == 0:
			w.recordChunk(k.Digest, k.Bytes)
			to += int(k.Bytes)
			continue
		default:
			instead = b.compressed[i]
			w.recordChunk(k.Digest, uint32(len(instead)))
		}
		if err := cmp.Or(w.write(b.data[from:to]), w.write(instead)); err != nil {
			return err
		}
		to += int(k.Bytes)
		from = to
	}
	return w.write(b.data[from:to])
}

// omit reports whether a chunk need not be written, because the bundle or the pool has it.
func (w *writer) omit(k manifest.Chunk) bool {
	if w.hasChunk(k.Digest) {
		return true
	}
	pooled := w.cache != nil && len(w.stored) < MaxChunks && w.cache.Has(k)
	if pooled {
		w.recordChunk(k.Digest, 0)
	}
	return pooled
}

// recordChunk records the next chunk of the data section and its stored length.
func (w *writer) recordChunk(d manifest.Digest, stored uint32) {
	w.mu.Lock()
	w.seen[d] = struct{}{}
	w.mu.Unlock()
	w.stored = append(w.stored, stored)
}

// write appends to the data section.
func (w *writer) write(part []byte) error {
	w.bytes += uint64(len(part))
	_, err := w.out.Write(part)
	if err == nil {
		err = w.disk.notifySize(headerBytes + int64(w.bytes) - int64(w.out.Buffered()))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	return nil
}

// wait blocks until background writeback has finished.
func (w *writer) wait() error {
	if err := w.disk.wait(); err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	return nil
}

// finish completes the file with the index x.
func (w *writer) finish(x *index) error {
	if err := w.out.Flush(); err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	if err := finish(w.file, w.bytes, x); err != nil {
		return fmt.Errorf("write %s: %w", w.path, err)
	}
	return nil
}

// SetMetadata replaces the metadata of the bundle at path. The metadata is opaque and may have at
// most MaxMetadataBytes. If metadata is empty, the bundle's existing metadata is removed. The file
// is rewritten atomically, and its data section is copied unchanged. Errors are those of Open, or
// wrap canonical.ErrTooLarge.
func SetMetadata(path string, metadata []byte) error {
	if len(metadata) > MaxMetadataBytes {
		return fmt.Errorf("bundle metadata: %w: %d bytes, the limit is %d", canonical.ErrTooLarge, len(metadata), MaxMetadataBytes)
	}
	b, err := Open(path)
	if err != nil {
		return err
	}
	defer b.Close()
	whole, ok := b.file.(wholeFile)
	if !ok {
		return fmt.Errorf("bundle metadata: %s is split into parts, which cannot be modified; join the parts first: cat FILE.star.* > FILE.star", path)
	}
	x := b.index
	x.Metadata = metadata
	err = replace(path, func(f *os.File) error {
		if _, err := whole.Seek(0, io.SeekStart); err != nil {
			return err
		}
		// A file-to-file copy happens in the kernel, and some file systems just share the blocks.
		n, err := io.Copy(f, io.LimitReader(whole.File, headerBytes+int64(b.header.data)))
		if err == nil && n != headerBytes+int64(b.header.data) {
			err = b.damaged("data", io.ErrUnexpectedEOF)
		}
		if err != nil {
			return err
		}
		return finish(f, b.header.data, &x)
	})
	if err != nil {
		return fmt.Errorf("bundle metadata: rewrite %s: %w", path, err)
	}
	return nil
}

// replace atomically replaces the file at path with the contents that the function fill writes.
// Errors from that function are returned unchanged. Other errors name the file.
func replace(path string, fill func(*os.File) error) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real // replace the link's target, not the link
	}
	return durable.Replace(path, 0o644, fill)
}
