package logs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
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
	return logFile{f, info.Size(), filetime.Modified(info)}, nil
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
type filePair struct {
	old, current logFile
	first        int64 // the search for the last lines ends at this position
}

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
	if long := s.size-s.nuls > logtext.MaxLineBytes; s.size > 0 && (long || cursor == "" || time.Since(h.current.modTime).Abs() > partialLineDelay) {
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

// start returns the position at which a page of the log begins. It also returns how much of the
// line at that position has already been shown.
func (h filePair) start(p *page, cursor string, last int) (pos int64, line int, err error) {
	if cursor == "" {
		pos, err = h.lastLines(p, last)
		return pos, lineNotShown, err
	}
	var c fileCursor
	if _, err := fmt.Sscanf(cursor, fileCursorFormat, &c.old, &c.rotatedAt, &c.at, &c.sum, &c.line); err != nil || c.at < 0 {
		return 0, 0, errCursor
	}
	pos, lost, err := h.find(c)
	if err != nil {
		return 0, 0, err
	}
	if lost != "" {
		p.gap(lost)
		c.line = lineNotShown
	}
	if h.size()-pos <= maxScanBytes {
		return pos, c.line, nil
	}
	end, err := h.lastLines(&page{}, linesAfterJump)
	p.gap(fmt.Sprintf("%d KiB were skipped: the log grows faster than it can be downloaded", (end-pos)>>10))
	return end, lineNotShown, err
}

// lastLines returns the position of the nth line from the end.
func (h filePair) lastLines(p *page, n int) (int64, error) {
	if n == 0 {
		return h.size(), nil
	}
	least := max(h.first, h.size()-maxScanBytes)
	block := make([]byte, 32<<10)
	for to := h.size() - 1; to > least; { // skip the last byte: a newline there starts no line
		from := max(least, to-int64(len(block)))
		data := block[:to-from]
		if _, err := io.ReadFull(h.from(from), data); err == io.EOF || err == io.ErrUnexpectedEOF {
			return from, nil // the file was rotated, and the caller reads it again
		} else if err != nil {
			return 0, err
		}
		for i := bytes.LastIndexByte(data, '\n'); i >= 0; i = bytes.LastIndexByte(data[:i], '\n') {
			if n--; n == 0 {
				return from + int64(i) + 1, nil
			}
		}
		to = from
	}
	if least > h.first {
		p.gap("earlier lines are omitted; starling preserve downloads the full log")
	}
	return least, nil
}

// Gap messages for a cursor whose position is lost or uncertain.
const (
	skipped = "lines were skipped: the log was rotated or emptied before they were read"
	unsure  = "the log was rotated; lines may have been skipped"
)

// find returns the current position of a cursor. If lines may have been lost, it also returns a
// message that describes the gap.
func (h filePair) find(c fileCursor) (pos int64, lost string, err error) {
	turned := c.rotatedAt != h.rotatedAt()
	switch {
	case c.old && !turned && c.at <= h.old.size:
		return c.at, "", nil
	case c.old:
		return 0, skipped, nil
	case c.at == 0 && turned:
		return 0, unsure, nil
	}
	if c.at <= h.current.size {
		before, err := h.current.bytes(c.at-hashWindow, c.at)
		if err != nil || rollingHash(before) == c.sum {
			if turned { // a rotation is in progress, or the program repeats its output
				lost = unsure
			}
			return h.old.size + c.at, lost, err
		}
	}
	full := c.at >= h.old.size && h.old.size > 0 // the file may have been copied before the cursor was created
	if !turned && !full {
		return h.old.size, skipped, nil
	}
	// The rotated copy may lack the beginning of the original, so search backwards from the old
	// offset.
	to := min(c.at, h.old.size)
	from := max(0, to-maxScanBytes)
	data, err := h.old.bytes(from, to)
	switch end, times := search(data, int(min(c.at, hashWindow)), c.sum); {
	case times == 1:
		return from + int64(end), "", err
	case times > 1:
		return from + int64(end), unsure, err
	case full:
		return h.old.size, skipped, err
	}
	return 0, skipped, err
}

// hashBase is the base of the Rabin-Karp rolling hash. It is the 64-bit FNV prime.
const hashBase = 1099511628211

func rollingHash(data []byte) (s uint64) {
	for _, b := range data {
		s = s*hashBase + uint64(b) + 1
	}
	return s
}

// search finds the n-byte windows of data whose hash equals the given hash. It returns the end
// offset of the last matching window and the number of matches.
func search(data []byte, n int, want uint64) (end, times int) {
	leaving := uint64(1)
	for range n {
		leaving *= hashBase
	}
	var s uint64
	for i, b := range data {
		if s = s*hashBase + uint64(b) + 1; i >= n {
			s -= leaving * (uint64(data[i-n]) + 1)
		}
		if i+1 >= n && s == want {
			end, times = i+1, times+1
		}
	}
	return end, times
}
