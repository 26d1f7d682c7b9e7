package exact

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"sync"
	"time"
)

// Epoch is the time at which the clock of every bubble starts.
var Epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// A Writer records the trace of a run, one event per line with its virtual time, and computes a
// digest of all events. Two runs with equal digests had the same events. Compare finds where two
// traces diverge.
//
// A Writer is safe for concurrent use. It holds its mutex while it writes a full buffer, which is
// fast on a RAM disk and takes no virtual time.
type Writer struct {
	mu   sync.Mutex
	out  *bufio.Writer // nil if only the digest is needed
	sum  hash.Hash
	line []byte // reused buffer for the current event
	n    int
	err  error // the first write error; nothing is written after it
}

// NewWriter returns a Writer that writes to w. If w is nil, it computes only the digest.
func NewWriter(w io.Writer) *Writer {
	t := &Writer{sum: sha256.New()}
	if w != nil {
		t.out = bufio.NewWriterSize(w, 64<<10)
	}
	return t
}

// Event records one event, formatted as by fmt.Sprintf, with the current time. Newlines are
// replaced by spaces.
func (t *Writer) Event(format string, args ...any) {
	now := time.Since(Epoch)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.line = fmt.Appendf(t.line[:0], "+%d.%09ds ", now/time.Second, now%time.Second)
	t.line = fmt.Appendf(t.line, format, args...)
	for i, c := range t.line {
		if c == '\n' {
			t.line[i] = ' '
		}
	}
	t.line = append(t.line, '\n')
	t.sum.Write(t.line) // a hash never fails
	t.n++
	if t.out != nil && t.err == nil {
		_, t.err = t.out.Write(t.line)
	}
}

// Digest returns the digest of the events so far, in hexadecimal.
func (t *Writer) Digest() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return hex.EncodeToString(t.sum.Sum(nil)[:16])
}

// Events returns the number of events so far.
func (t *Writer) Events() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.n
}

// Flush writes buffered events and returns the first write error.
func (t *Writer) Flush() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.out != nil && t.err == nil {
		t.err = t.out.Flush()
	}
	return t.err
}
