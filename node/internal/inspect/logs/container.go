package logs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/install"
)

// A containerCursor identifies the last line read from a container's output. The time alone is not
// enough, because lines that the engine read together may share it.
type containerCursor struct {
	nanos int64
	sum   uint64 // hash of the text
	nth   int    // 1-based index among lines with this time and text; 0 means no line
}

const containerCursorFormat = "%d %x %d"

// A container is the output of a container, as stored by its engine.
type container struct{ install.Log }

// Where returns the command that shows the log.
func (c container) Where() string { return filepath.Base(c.Program) + " logs " + c.Container }

// Export exports the engine's log with timestamps.
func (c container) Export(ctx context.Context, file func(string, func(io.Writer) error)) {
	file("container", func(w io.Writer) error {
		return failure(c.Log, "", c.Run(ctx, w, w, "logs", "--timestamps", c.Container))
	})
}

func (c container) read(ctx context.Context, p *page, cursor string, last int) (string, error) {
	args := []string{"logs", "--timestamps"}
	var from containerCursor
	switch cursor {
	case "":
		args = append(args, "--tail", strconv.Itoa(max(last, 1)))
	case atStart:
	default:
		if _, err := fmt.Sscanf(cursor, containerCursorFormat, &from.nanos, &from.sum, &from.nth); err != nil {
			return "", errCursor
		}
		// Start slightly earlier, because engines differ in how they round --since and whether it
		// is inclusive.
		args = append(args, "--since", time.Unix(0, from.nanos).Add(-time.Millisecond).UTC().Format(time.RFC3339Nano))
	}
	next, seeks, said := from, from.nth > 0, ""
	at, seen := containerCursor{}, map[uint64]int{} // the current line, and the counts of lines with its timestamp
	s := &splitter{max: rawLineBytes}
	s.each = func() bool {
		when, _, _ := bytes.Cut(s.head, []byte{' '})
		t, err := time.Parse(time.RFC3339Nano, string(when))
		if err != nil { // a message from the engine itself
			said = s.text()
			return true
		}
		if t.UnixNano() != at.nanos {
			clear(seen)
		}
		at = containerCursor{nanos: t.UnixNano(), sum: rollingHash(s.head)}
		seen[at.sum]++
		if at.nth = seen[at.sum]; seeks && at.nanos <= from.nanos {
			seeks = at != from
			return true
		}
		if seeks {
			p.gap("lines may have been skipped: the container was recreated, or its log was rotated")
		}
		if seeks = false; (cursor != "" || last > 0) && !p.add(t, strings.TrimPrefix(s.text()[len(when):], " ")) {
			return false
		}
		next = at
		return true
	}
	switch err := runLogCommand(ctx, c.Log, s, true, append(args, c.Container)...); {
	case err != nil && said != "":
		return "", fmt.Errorf("%s (%w)", said, err)
	case err != nil:
		return "", err
	case next.nth == 0:
		return atStart, nil
	}
	return fmt.Sprintf(containerCursorFormat, next.nanos, next.sum, next.nth), nil
}
