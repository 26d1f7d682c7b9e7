package logs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
)

const (
	// entryBytes limits one JSON entry from journalctl. It fits a 4 KiB message that is encoded as
	// an array of numbers.
	entryBytes = 32 << 10
	// maxExportedEntries limits the entries that are exported from a journal, which may hold
	// gigabytes.
	maxExportedEntries = 1_000_000
	// atStart is the cursor of a journal or container that has no output yet.
	atStart = "start"
)

// runLogCommand feeds the output of a log command to s, until the command exits or s rejects a
// line. If the parameter mixed is set, s also receives standard error.
func runLogCommand(ctx context.Context, l install.Log, s *splitter, mixed bool, args ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	each, said := s.each, ""
	s.each = func() bool {
		taken := each()
		if !taken {
			cancel()
		}
		return taken
	}
	complaints := s
	if !mixed {
		complaints = lastLine(&said)
	}
	err := l.Run(ctx, s, complaints, args...)
	if s.done {
		return nil
	}
	return failure(l, said, err)
}

// lastLine returns a writer that stores the last line written to it in the given string variable.
func lastLine(into *string) *splitter {
	s := &splitter{max: logtext.MaxLineBytes / 8}
	s.each = func() bool { *into = s.text(); return true }
	return s
}

func failure(l install.Log, said string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", strings.TrimSpace(filepath.Base(l.Program)+" "+said), err)
}

// A journal is the systemd journal of a unit. It uses systemd's cursors.
type journal struct{ install.Log }

// Where returns the command that shows the log.
func (j journal) Where() string { return "journalctl -u " + human.ShellQuote(j.Unit) }

// Export exports the journal as text, with times in UTC.
func (j journal) Export(ctx context.Context, file func(string, func(io.Writer) error)) {
	file("journal", func(w io.Writer) error {
		n, said := 0, ""
		count := &splitter{each: func() bool { n++; return true }}
		err := j.Run(ctx, io.MultiWriter(w, count), lastLine(&said),
			"--unit="+j.Unit, "--no-pager", "--quiet", "--all", "--utc", "--output=short-iso-precise", "--lines="+strconv.Itoa(maxExportedEntries))
		if err == nil && n >= maxExportedEntries {
			return fmt.Errorf("only the last %d entries are included; for all entries, run on the robot: %s", maxExportedEntries, j.Where())
		}
		return failure(j.Log, said, err)
	})
}

func (j journal) read(ctx context.Context, p *page, cursor string, last int) (string, error) {
	args := []string{"--unit=" + j.Unit, "--no-pager", "--quiet", "--output=json", "--output-fields=MESSAGE"}
	next, seeks := cursor, false
	switch cursor {
	case "":
		next, args = atStart, append(args, "--lines="+strconv.Itoa(max(last, 1)))
	case atStart:
	default: // start at the last entry shown; if another entry comes first, that one was deleted
		seeks, args = true, append(args, "--cursor="+cursor)
	}
	s := &splitter{max: entryBytes}
	s.each = func() bool {
		var e struct {
			Cursor  string `json:"__CURSOR"`
			Micros  int64  `json:"__REALTIME_TIMESTAMP,string"`
			Message any    `json:"MESSAGE"`
		}
		if json.Unmarshal(s.head, &e) != nil || e.Cursor == "" {
			return true // a message from journalctl itself
		}
		if seeks {
			if seeks = false; e.Cursor == cursor {
				return true
			}
			p.gap("lines may have been skipped: the journal no longer contains the last line that was read")
		}
		if cursor != "" || last > 0 {
			if !p.add(time.UnixMicro(e.Micros), message(e.Message)) {
				return false
			}
		}
		next = e.Cursor
		return true
	}
	err := runLogCommand(ctx, j.Log, s, false, args...)
	return next, err
}

// message returns the text of a journal field. journalctl(1) prints a field as a string, as an
// array of numbers if it is binary, or as null if it is long.
func message(field any) string {
	switch m := field.(type) {
	case string:
		return m
	case []any:
		var text []byte
		for _, v := range m {
			if b, ok := v.(float64); ok {
				text = append(text, byte(b))
			}
		}
		return string(text)
	}
	return "[line longer than 4 KiB omitted; starling preserve downloads the full log]"
}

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
