package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// A spool stores decompressed data sequentially in an unlinked file in the system's temporary
// directory. The file is sparse, so runs of zeros use no disk space.
type spool struct {
	file *os.File
	end  int64
}

// spoolAll copies all of r to the spool and returns a reader of the copy.
func (a *archiveSource) spoolAll(r io.Reader) (*io.SectionReader, error) {
	if a.spool == nil {
		f, err := os.CreateTemp("", "starling-image-*")
		if err != nil {
			return nil, err
		}
		a.files, a.before = append(a.files, f), append(a.before, nil)
		if err := os.Remove(f.Name()); err != nil {
			return nil, err
		}
		a.spool = &spool{file: f}
	}
	start := a.spool.end
	_, err := io.CopyBuffer(a.spool, cancellableReader{a.ctx, r}, make([]byte, spoolBytes))
	if err == nil {
		err = a.spool.file.Truncate(a.spool.end) // extends the file over trailing zeros
	}
	if _, ok := errors.AsType[*fs.PathError](err); ok { // an error of the spool file, not of the archive
		return nil, fmt.Errorf("unpack to %s (set TMPDIR to use another directory): %w", os.TempDir(), err)
	}
	if errors.Is(err, errSpool) {
		return nil, err
	}
	if err != nil {
		return nil, decompressError(err)
	}
	return io.NewSectionReader(cancellableFile{a.ctx, a.spool.file}, start, a.spool.end-start), nil
}

// spoolBytes is the size of one write. A write of only zeros is skipped.
const spoolBytes = 64 << 10

var zeros [spoolBytes]byte

// maxSpool bounds the total decompressed size. No image is larger, and a small archive can expand
// to any number of zeros.
const maxSpool = maxImageBytes

var errSpool = fmt.Errorf("the unpacked size exceeds the limit of %d GiB", int64(maxSpool>>30))

// Write implements io.Writer.
func (s *spool) Write(p []byte) (int, error) {
	if s.end+int64(len(p)) > maxSpool {
		return 0, errSpool
	}
	if !bytes.Equal(p, zeros[:min(len(p), len(zeros))]) {
		if _, err := s.file.WriteAt(p, s.end); err != nil {
			return 0, err
		}
	}
	s.end += int64(len(p))
	return len(p), nil
}

// A cancellableReader fails all reads once its context is cancelled. It also hides a WriteTo
// method, which would copy everything in one write, including the zeros.
type cancellableReader struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (c cancellableReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
