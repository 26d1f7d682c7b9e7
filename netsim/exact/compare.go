package exact

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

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
