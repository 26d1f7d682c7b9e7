package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/node/internal/inspect/logtimes"
)

const (
	// maxScanBytes limits how much of a file is read for one page. It bounds both the backward
	// search for the last lines and how far a follower may lag before it skips to the end.
	maxScanBytes = 4 << 20
	// hashWindow is how many bytes before its position a cursor's hash covers.
	hashWindow = 1 << 10
	// partialLineDelay is how long an unterminated line must be idle before it is shown.
	partialLineDelay = time.Second
	// maxReadAttempts limits the attempts to read a file that is rotated during the read.
	maxReadAttempts = 3
)

// A file is a log file written by package install. At its size limit it is copied to path.1 and
// truncated. The file does not record its rotations, so a cursor finds its position by a hash of
// the preceding bytes.
type file string

// These values state how much of the line at a cursor's position has already been shown.
const (
	lineNotShown    = iota // nothing; the cursor is at the start of a line
	linePartlyShown        // its beginning
	lineTruncated          // all that will be shown, because the line is too long
)

// A fileCursor is a position in a log file.
type fileCursor struct {
	old       bool   // the position is in path.1
	rotatedAt int64  // modification time of path.1; a change indicates a rotation
	at        int64  // byte offset
	sum       uint64 // hash of the hashWindow bytes before the offset
	line      int
}

const fileCursorFormat = "%t %d %d %x %d"

// A logFile is the current or the rotated file. It is empty if File is nil.
type logFile struct {
	*os.File
	size    int64
	modTime time.Time
}

func openLogFile(path string) (logFile, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a named pipe would block
	if errors.Is(err, fs.ErrNotExist) {
		return logFile{modTime: time.Unix(0, 0)}, nil
	}
	if err != nil {
		return logFile{}, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", path)
	}
	if err != nil {
		return logFile{}, errors.Join(err, f.Close())
	}
	return logFile{f, info.Size(), info.ModTime()}, nil
}

func (h logFile) close() {
	if h.File != nil {
		h.Close() // read-only, so the error does not matter
	}
}

// bytes returns the range [from, to). The result is shorter if the file has shrunk.
func (h logFile) bytes(from, to int64) ([]byte, error) {
	if from = max(from, 0); from >= to {
		return nil, nil
	}
	data := make([]byte, to-from)
	n, err := h.ReadAt(data, from)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return data[:n], err
}

// A filePair treats both files as one stream. Positions count from the start of the rotated file.
type filePair struct{ old, current logFile }

func (f file) open() (h filePair, err error) {
	if h.old, err = openLogFile(string(f) + ".1"); err == nil {
		if h.current, err = openLogFile(string(f)); err != nil {
			h.old.close()
		}
	}
	return h, err
}

func (h filePair) close()           { h.old.close(); h.current.close() }
func (h filePair) size() int64      { return h.old.size + h.current.size }
func (h filePair) rotatedAt() int64 { return h.old.modTime.UnixNano() }

// from returns a reader from pos to the end.
func (h filePair) from(pos int64) io.Reader {
	in := min(pos, h.old.size)
	return io.MultiReader(io.NewSectionReader(h.old, in, h.old.size-in), io.NewSectionReader(h.current, pos-in, h.current.size-(pos-in)))
}

// rotated reports whether the log was rotated or truncated since h was opened.
func (f file) rotated(h filePair) bool {
	again, err := f.open()
	if err != nil {
		return true
	}
	defer again.close()
	return again.rotatedAt() != h.rotatedAt() || again.current.size < h.current.size
}

// Where returns the file's path.
func (f file) Where() string { return string(f) }

// Export exports the current log file first, because it is the most useful, and then the rotated
// file (log.1).
func (f file) Export(_ context.Context, file func(string, func(io.Writer) error)) {
	h, err := f.open()
	if err != nil {
		file("log", func(io.Writer) error { return err })
		return
	}
	defer h.close()
	keep := func(name string, from logFile) {
		file(name, func(w io.Writer) error {
			_, err := io.Copy(w, io.NewSectionReader(from, 0, from.size))
			if err == nil && f.rotated(h) {
				err = errors.New("the log was rotated while it was being read; lines may be missing")
			}
			return err
		})
	}
	if keep("log", h.current); h.old.size > 0 {
		keep("log.1", h.old)
	}
}

func (f file) read(_ context.Context, p *page, cursor string, last int) (string, error) {
	empty := *p
	for try := 1; ; try++ {
		h, err := f.open()
		if err != nil {
			return "", err
		}
		next, err := h.read(p, logtimes.Load(string(f), h.rotatedAt()), cursor, last)
		h.close()
		if err != nil || !f.rotated(h) {
			return next, err
		}
		if try == maxReadAttempts {
			p.gap("the log is rotated faster than it can be read; lines may be missing")
			return next, nil
		}
		*p = empty
	}
}

func (h filePair) read(p *page, times logtimes.Index, cursor string, last int) (string, error) {
	pos, line, err := h.start(p, cursor, last)
	if err != nil {
		return "", err
	}
	s := &splitter{max: rawLineBytes}
	written := func() time.Time { return times.At(pos+s.size-h.old.size, h.current.modTime) }
	torn := cursor == "" || pos == 0 || line != lineNotShown // the first line may lack its beginning
	s.each = func() bool {
		text := s.text()
		if torn {
			text, torn = p.secrets.Fragment(text), false
		}
		if shown := line == lineTruncated || line == linePartlyShown && len(s.head) == 0; !shown && !p.add(written(), text) {
			return false
		}
		pos, line = pos+s.size, lineNotShown
		return true
	}
	if _, err := io.Copy(s, h.from(pos)); err != nil && !s.done {
		return "", err
	}
	if long := s.size-s.nuls > MaxLineBytes; s.size > 0 && (long || cursor == "" || time.Since(h.current.modTime).Abs() > partialLineDelay) {
		if line == lineTruncated || p.add(written(), p.secrets.Fragment(s.text())) {
			pos, line = pos+s.size, max(line, linePartlyShown)
			if long {
				line = lineTruncated
			}
		}
	}
	in, c := h.current, fileCursor{rotatedAt: h.rotatedAt(), at: pos - h.old.size, line: line}
	if c.old = pos < h.old.size; c.old {
		in, c.at = h.old, pos
	}
	before, err := in.bytes(c.at-hashWindow, c.at)
	return fmt.Sprintf(fileCursorFormat, c.old, c.rotatedAt, c.at, rollingHash(before), c.line), err
}
