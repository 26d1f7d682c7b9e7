package logs

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/model"
)

// RingBytes limits the daemon's in-memory log to about 2,000 lines. The oldest lines are dropped.
const RingBytes = 256 << 10

// A Ring is a ring buffer of the daemon's most recent log lines, and a Source. It is safe for
// concurrent use.
type Ring struct {
	run uint64 // random ID that distinguishes this process's cursors

	mu    sync.Mutex // guards the fields below
	lines []model.LogLine
	first uint64 // sequence number of lines[0]
	bytes int
}

// NewRing returns an empty Ring.
func NewRing() *Ring { return &Ring{run: rand.Uint64()} }

// A Handler is a log handler that also writes to a Ring, and exposes that Ring.
type Handler struct {
	slog.Handler
	Ring *Ring
	// Secrets are the values that the handler redacts. The node adds them as it learns them.
	Secrets *redact.Known
}

// Add appends a line with the current time.
func (r *Ring) Add(text string) {
	l := model.LogLine{Text: logtext.Sanitize(text), UnixMillis: time.Now().UnixMilli()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines, r.bytes = append(r.lines, l), r.bytes+len(l.Text)+2*lineOverhead
	for r.bytes > RingBytes {
		r.bytes -= len(r.lines[0].Text) + 2*lineOverhead
		r.lines[0] = model.LogLine{}
		r.lines, r.first = r.lines[1:], r.first+1
	}
}

func (r *Ring) all() (lines []model.LogLine, first uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.lines), r.first
}

// Where returns a description of the log's location, because the log has no file path.
func (r *Ring) Where() string { return "the daemon's memory" }

// Export exports the lines with their timestamps.
func (r *Ring) Export(_ context.Context, file func(string, func(io.Writer) error)) {
	file("memory", func(w io.Writer) error {
		lines, _ := r.all()
		for _, l := range lines {
			if _, err := fmt.Fprintln(w, time.UnixMilli(l.UnixMillis).UTC().Format("2006-01-02T15:04:05.000Z"), l.Text); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *Ring) read(_ context.Context, p *page, cursor string, last int) (string, error) {
	lines, first := r.all()
	end := first + uint64(len(lines))
	next := end - uint64(min(last, len(lines)))
	if cursor != "" {
		var run uint64
		if _, err := fmt.Sscanf(cursor, "%x %d", &run, &next); err != nil || run == r.run && next > end {
			return "", errCursor
		}
		if run != r.run {
			p.gap("the daemon was restarted; its last lines before the restart may be missing")
			next = 0
		}
		if next < first {
			p.gap(fmt.Sprintf("%d lines were skipped: the daemon no longer has them in memory", first-next))
			next = first
		}
	}
	for next < end && p.add(time.UnixMilli(lines[next-first].UnixMillis), lines[next-first].Text) {
		next++
	}
	return fmt.Sprintf("%x %d", r.run, next), nil
}
