package exact

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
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

// A Difference is the point at which two traces diverge.
type Difference struct {
	// Event is the index of the first event that differs.
	Event int
	// Before holds the last common events, oldest first.
	Before []string
	// A and B hold the events of each trace from the first difference on. An empty slice means that
	// the trace has ended.
	A, B []string
}

// String formats the difference like diff.
func (d Difference) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "first difference at event %d\n", d.Event)
	for _, part := range []struct {
		mark  string
		lines []string
	}{{" ", d.Before}, {"-", d.A}, {"+", d.B}} {
		for _, l := range part.lines {
			fmt.Fprintf(&b, "%s %s\n", part.mark, l)
		}
		if len(part.lines) == 0 && part.mark != " " {
			fmt.Fprintf(&b, "%s (the record ends here)\n", part.mark)
		}
	}
	return b.String()
}

// Compare reads two traces written by Writer and returns their first difference, or nil if they are
// equal. The argument context is the maximum number of events to include before and after the
// difference. Compare keeps only those events in memory.
func Compare(a, b io.Reader, context int) (*Difference, error) {
	ra, rb := bufio.NewReader(a), bufio.NewReader(b)
	var before []string
	for n := 0; ; n++ {
		la, moreA, errA := event(ra)
		lb, moreB, errB := event(rb)
		if err := errors.Join(errA, errB); err != nil {
			return nil, fmt.Errorf("read event %d: %w", n, err)
		}
		if !moreA && !moreB {
			return nil, nil
		}
		if moreA == moreB && la == lb {
			if before = append(before, la); len(before) > context {
				before = before[1:]
			}
			continue
		}
		d := &Difference{Event: n, Before: before}
		if d.A, errA = follow(ra, la, moreA, context); errA != nil {
			return nil, errA
		}
		if d.B, errB = follow(rb, lb, moreB, context); errB != nil {
			return nil, errB
		}
		return d, nil
	}
}

// event reads one line. more is false at the end of the input. A final line without a newline
// counts, because a killed run leaves one.
func event(r *bufio.Reader) (line string, more bool, err error) {
	line, err = r.ReadString('\n')
	if err == io.EOF {
		return line, line != "", nil
	}
	return strings.TrimSuffix(line, "\n"), err == nil, err
}

// follow returns the line given as first, followed by the next events from r. The argument context
// is the maximum number of following events.
func follow(r *bufio.Reader, first string, more bool, context int) ([]string, error) {
	var lines []string
	for more && len(lines) <= context {
		lines = append(lines, first)
		var err error
		if first, more, err = event(r); err != nil {
			return nil, fmt.Errorf("read after the difference: %w", err)
		}
	}
	return lines, nil
}
