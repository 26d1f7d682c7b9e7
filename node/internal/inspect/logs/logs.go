// Package logs reads the output of a machine's programs and its daemon in pages of bounded size.
//
//	a := logs.Read(ctx, &logs.Request{Lines: 50}, streams) // the last lines, or their first page
//	a = logs.Read(ctx, &logs.Request{Cursors: a.Cursors()}, streams) // the lines added since
//
// The client keeps the cursors and the server is stateless, so a link may break or a robot may
// restart between two pages. A gap line marks lost lines. All returned text is safe to print in a
// terminal.
package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
)

const (
	// Format is the wire format version of Request and Answer.
	Format = 1
	// Daemon is the name of the daemon's own log. It is not a valid component name.
	Daemon = "Starling"
	// MaxLines is the largest value of Request.Lines.
	MaxLines = 10_000
	// MinPageBytes and MaxPageBytes bound the text in a response. Each log may exceed its share by
	// one line.
	MinPageBytes, MaxPageBytes = 2 << 10, 48 << 10
	// MaxRequestBytes and MaxResponseBytes limit the encoded messages.
	MaxRequestBytes, MaxResponseBytes = 16 << 10, 256 << 10
	// maxLogs limits the logs in a response, and maxCursor the length of a cursor in bytes.
	maxLogs, maxCursor = 16, 512
	// lineOverhead is the size in bytes charged for a line in addition to its text.
	lineOverhead = 16
	// linesAfterJump is how many trailing lines are shown after the output has moved to another
	// source or a follower has skipped ahead.
	linesAfterJump = 20
)

// A Request requests log lines from a machine.
type Request struct {
	Format uint `cbor:"0,keyasint" json:"-"`
	// Node is the member to query; empty means this machine.
	Node string `cbor:"-" json:"node,omitempty"`
	// Component selects one program, Program selects all programs, and Daemon selects the daemon.
	// If none is set, all logs are selected.
	Component string `cbor:"1,keyasint" json:"component,omitempty"`
	Program   bool   `cbor:"2,keyasint" json:"program,omitempty"`
	Daemon    bool   `cbor:"3,keyasint" json:"daemon,omitempty"`
	// Lines is how many trailing lines to return from a log that has no cursor.
	Lines int `cbor:"4,keyasint" json:"lines"`
	// Cursors holds the cursors of the previous response, by log name.
	Cursors map[string]string `cbor:"5,keyasint" json:"cursors,omitempty"`
	// PageBytes is the approximate limit for the text in the response; zero means the maximum. Use
	// a smaller value on slow links.
	PageBytes int `cbor:"6,keyasint" json:"page_bytes,omitempty"`
}

// Check returns an error if q is invalid.
func (q *Request) Check() error {
	switch {
	case q.Lines < 0 || q.Lines > MaxLines:
		return fmt.Errorf("invalid number of lines %d: expected 0 to %d; starling preserve downloads full logs", q.Lines, MaxLines)
	case q.Component != "" && !manifest.ValidName(q.Component):
		return fmt.Errorf("invalid component name %.40q", q.Component)
	case len(q.Cursors) > maxLogs:
		return errors.New("too many log cursors")
	}
	for name, c := range q.Cursors {
		if len(name) > maxCursor || len(c) > maxCursor {
			return errors.New("log cursor is too long")
		}
	}
	return nil
}

// An Answer holds one page of each requested log.
type Answer struct {
	Format uint   `cbor:"0,keyasint" json:"-"`
	Schema string `cbor:"-" json:"schema"`
	Node   string `cbor:"-" json:"node"`
	Logs   []Log  `cbor:"1,keyasint" json:"logs"`
	// Refusal is the reason why the machine rejected the request.
	Refusal string `cbor:"2,keyasint" json:"-"`
	// PauseMillis is how long a follower should wait before its next request. It depends on the
	// swarm's network profile.
	PauseMillis int64 `cbor:"-" json:"pause_ms"`
}

// A Log is one page of a program's output.
type Log struct {
	Name  string `cbor:"0,keyasint" json:"name"`            // the component's name, or Daemon
	Where string `cbor:"1,keyasint" json:"where,omitempty"` // the log's path, or the command that shows it on that machine
	Lines []Line `cbor:"2,keyasint" json:"lines"`
	// Cursor is the start of the next page. More is true if that page already has lines.
	Cursor string `cbor:"3,keyasint" json:"cursor,omitempty"`
	More   bool   `cbor:"4,keyasint" json:"more,omitempty"`
	// Unread explains why there are no lines. Failed is true if the cause is an error.
	Unread string `cbor:"5,keyasint" json:"unread,omitempty"`
	Failed bool   `cbor:"6,keyasint" json:"failed,omitempty"`
}

// A Line is one line of output. If Gap is set, it is instead a note from Starling about missing
// lines.
type Line struct {
	_          struct{} `cbor:",toarray"`
	Text       string   `json:"text"`
	UnixMillis int64    `json:"unix_ms,omitempty"` // by the machine's clock; 0 if unknown
	Gap        bool     `json:"gap,omitempty"`
}

// Cursors returns the cursors for the next request.
func (a *Answer) Cursors() map[string]string {
	out := map[string]string{}
	for _, l := range a.Logs {
		out[l.Name] = l.Cursor
	}
	return out
}

// Tidy validates a response from another machine and makes its text safe for terminals.
func (a *Answer) Tidy() error {
	if len(a.Logs) > maxLogs {
		return fmt.Errorf("too many logs in the response: %d", len(a.Logs))
	}
	a.Refusal = Sanitize(a.Refusal)
	for i := range a.Logs {
		l := &a.Logs[i]
		if l.Name != Daemon && !manifest.ValidName(l.Name) || len(l.Cursor) > maxCursor || Sanitize(l.Cursor) != l.Cursor {
			return errors.New("invalid log name or cursor in the response")
		}
		l.Where, l.Unread = Sanitize(l.Where), Sanitize(l.Unread)
		for j := range l.Lines {
			l.Lines[j].Text = Sanitize(l.Lines[j].Text)
		}
	}
	return nil
}

// A Source is a store of log lines. It is safe for concurrent use.
type Source interface {
	// Where returns the source's path, or the command that shows it.
	Where() string
	// Export exports the whole log unmodified. It calls file once for each part, with a distinct
	// name.
	Export(ctx context.Context, file func(name string, fill func(io.Writer) error))
	// read fills p starting at cursor, or with the last lines if cursor is empty. It returns the
	// next cursor.
	read(ctx context.Context, p *page, cursor string, last int) (string, error)
}

// NewSource returns the Source for a log location that a driver has reported.
func NewSource(l install.Log) Source {
	switch {
	case l.Unit != "":
		return journal{l}
	case l.Container != "":
		return container{l}
	}
	return file(l.File)
}

// A Stream is the output of one program. If it has no Source, Elsewhere is a sentence that explains
// where the output goes.
type Stream struct {
	Name      string
	Source    Source
	Elsewhere string
	Secrets   *redact.Redactor // may be nil
}

// Read returns the response to q, which must have passed Check.
func Read(ctx context.Context, q *Request, streams []Stream) *Answer {
	a := &Answer{Format: Format, Logs: []Log{}}
	room := MaxPageBytes
	if q.PageBytes > 0 {
		room = min(max(q.PageBytes, MinPageBytes), MaxPageBytes)
	}
	for _, s := range streams[:min(len(streams), maxLogs)] {
		l := Log{Name: s.Name, Lines: []Line{}, Unread: Sanitize(s.Elsewhere)}
		if s.Source != nil {
			l.fill(ctx, s.Source, &page{remaining: room / len(streams), secrets: s.Secrets}, q.Cursors[s.Name], q.Lines)
		}
		a.Logs = append(a.Logs, l)
	}
	return a
}

// fill reads one page of the log from s. Each cursor starts with a hash of the source that it
// belongs to, because a program's output can move, for example from a file to a container or
// between containers.
func (l *Log) fill(ctx context.Context, s Source, p *page, cursor string, last int) {
	l.Where = Sanitize(s.Where())
	mark := manifest.Sum([]byte(l.Where)).Short() + " "
	at, same := strings.CutPrefix(cursor, mark)
	if !same && cursor != "" {
		p.gap("the output has moved to " + l.Where + "; lines may be missing or repeated")
		at, last = "", linesAfterJump
	}
	next, err := s.read(ctx, p, at, last)
	if err != nil {
		l.Cursor, l.Unread, l.Failed = cursor, Sanitize("cannot read the log: "+p.secrets.String(err.Error())), true
		return
	}
	l.Cursor, l.Lines, l.More = mark+next, append(l.Lines, p.lines...), p.more
}

// errCursor is returned for a malformed cursor.
var errCursor = errors.New("invalid log cursor")

// A page collects lines until it is full.
type page struct {
	lines     []Line
	remaining int  // remaining bytes; the last line may exceed them
	more      bool // a line was rejected because the page is full
	secrets   *redact.Redactor
}

// add appends a line, or returns false if the page is full. A zero time means that the line has no
// timestamp.
func (p *page) add(at time.Time, text string) bool {
	if p.more = p.remaining <= 0; p.more {
		return false
	}
	if head, cut := strings.CutSuffix(text, cutMark); cut {
		text = p.secrets.Fragment(head) + cutMark
	} else {
		text = p.secrets.String(text)
	}
	l := Line{Text: Sanitize(text)}
	if !at.IsZero() {
		l.UnixMillis = at.UnixMilli()
	}
	p.lines, p.remaining = append(p.lines, l), p.remaining-len(l.Text)-lineOverhead
	return true
}

func (p *page) gap(text string) { p.lines = append(p.lines, Line{Text: Sanitize(text), Gap: true}) }
