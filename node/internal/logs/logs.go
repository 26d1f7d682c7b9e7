// Package logs reads what a machine's programs and its daemon have printed, a bounded page at a time.
//
//	a := logs.Read(ctx, &logs.Request{Lines: 50}, streams) // the last lines, or the first page of them
//	a = logs.Read(ctx, &logs.Request{Cursors: a.Cursors()}, streams) // what has come since
//
// Whoever asks keeps the cursors, and the machine keeps nothing: a link may break and a robot may
// restart between two pages. Where lines are lost, a gap says so. All text is harmless in a terminal.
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
)

const (
	// Format is that of Request and Answer between members.
	Format = 1
	// Daemon names the daemon's own lines; no component can be called so.
	Daemon = "Starling"
	// MaxLines bounds the last lines that may be asked for.
	MaxLines = 10_000
	// MinPageBytes and MaxPageBytes bound the text of an answer; each log may exceed its share by a line.
	MinPageBytes, MaxPageBytes = 2 << 10, 48 << 10
	// MaxRequestBytes and MaxAnswerBytes bound the messages.
	MaxRequestBytes, MaxAnswerBytes = 16 << 10, 256 << 10
	// maxLogs bounds the logs of an answer, and maxCursor the bytes of a cursor.
	maxLogs, maxCursor = 16, 512
	// lineOverhead is what a line costs beside its text.
	lineOverhead = 16
	// linesAtMove is how many last lines are shown of a place to which the output has moved.
	linesAtMove = 20
)

// A Request asks a machine for lines.
type Request struct {
	Format uint `cbor:"0,keyasint" json:"-"`
	// Node is whom to ask; empty is this machine.
	Node string `cbor:"-" json:"node,omitempty"`
	// Component names one program; Program is all of them, Daemon the daemon. None of the three is everything.
	Component string `cbor:"1,keyasint" json:"component,omitempty"`
	Program   bool   `cbor:"2,keyasint" json:"program,omitempty"`
	Daemon    bool   `cbor:"3,keyasint" json:"daemon,omitempty"`
	// Lines is how far before its end a log begins for which there is no cursor.
	Lines int `cbor:"4,keyasint" json:"lines"`
	// Cursors are those of the answer before, by the log's name.
	Cursors map[string]string `cbor:"5,keyasint" json:"cursors,omitempty"`
	// PageBytes is about how much text the answer may have; zero is the most. Slow links need less.
	PageBytes int `cbor:"6,keyasint" json:"page_bytes,omitempty"`
}

// Check says why q cannot be answered.
func (q *Request) Check() error {
	switch {
	case q.Lines < 0 || q.Lines > MaxLines:
		return fmt.Errorf("%d lines: want 0 to %d; starling preserve fetches whole logs", q.Lines, MaxLines)
	case q.Component != "" && !manifest.ValidName(q.Component):
		return fmt.Errorf("%.40q is no name of a component", q.Component)
	case len(q.Cursors) > maxLogs:
		return errors.New("more cursors than a machine has logs")
	}
	for name, c := range q.Cursors {
		if len(name) > maxCursor || len(c) > maxCursor {
			return errors.New("a cursor that no answer has given")
		}
	}
	return nil
}

// An Answer is a page of each log that was asked for.
type Answer struct {
	Format uint   `cbor:"0,keyasint" json:"-"`
	Schema string `cbor:"-" json:"schema"`
	Node   string `cbor:"-" json:"node"`
	Logs   []Log  `cbor:"1,keyasint" json:"logs"`
	// Refusal is why the machine gives none.
	Refusal string `cbor:"2,keyasint" json:"-"`
	// PauseMillis is how long whoever follows should wait before the next request, on this swarm's links.
	PauseMillis int64 `cbor:"-" json:"pause_ms"`
}

// A Log is a page of what one program has printed.
type Log struct {
	Name  string `cbor:"0,keyasint" json:"name"`            // of the component, or Daemon
	Where string `cbor:"1,keyasint" json:"where,omitempty"` // a file, or the command that shows it there
	Lines []Line `cbor:"2,keyasint" json:"lines"`
	// Cursor is where the next page begins; More says that one is there already.
	Cursor string `cbor:"3,keyasint" json:"cursor,omitempty"`
	More   bool   `cbor:"4,keyasint" json:"more,omitempty"`
	// Unread is why there are no lines; Failed says that there should be some.
	Unread string `cbor:"5,keyasint" json:"unread,omitempty"`
	Failed bool   `cbor:"6,keyasint" json:"failed,omitempty"`
}

// A Line is one that was printed, or with Gap what Starling says of lines that are missing here.
type Line struct {
	_          struct{} `cbor:",toarray"`
	Text       string   `json:"text"`
	UnixMillis int64    `json:"unix_ms,omitempty"` // by the machine's clock; 0 where nobody notes it
	Gap        bool     `json:"gap,omitempty"`
}

// Cursors are those for the request after a.
func (a *Answer) Cursors() map[string]string {
	out := map[string]string{}
	for _, l := range a.Logs {
		out[l.Name] = l.Cursor
	}
	return out
}

// Tidy makes the answer of another machine as harmless as one that was made here.
func (a *Answer) Tidy() error {
	if len(a.Logs) > maxLogs {
		return fmt.Errorf("%d logs are more than a machine has", len(a.Logs))
	}
	a.Refusal = Clean(a.Refusal)
	for i := range a.Logs {
		l := &a.Logs[i]
		if l.Name != Daemon && !manifest.ValidName(l.Name) || len(l.Cursor) > maxCursor || Clean(l.Cursor) != l.Cursor {
			return errors.New("a log has no good name, or no good cursor")
		}
		l.Where, l.Unread = Clean(l.Where), Clean(l.Unread)
		for j := range l.Lines {
			l.Lines[j].Text = Clean(l.Lines[j].Text)
		}
	}
	return nil
}

// A Source is a place that keeps lines. It is safe for concurrent use.
type Source interface {
	// Where is its path, or the command that shows it.
	Where() string
	// Keep hands all that is there, as it is, to file: each part under a name of its own.
	Keep(ctx context.Context, file func(name string, fill func(io.Writer) error))
	// read fills p from the cursor on, or without one from the last lines on, and returns the next cursor.
	read(ctx context.Context, p *page, cursor string, last int) (string, error)
}

// Of is the Source at a place that a driver has named.
func Of(l install.Log) Source {
	switch {
	case l.Unit != "":
		return journal{l}
	case l.Container != "":
		return container{l}
	}
	return file(l.File)
}

// A Stream is the output of one program: in a Source, or else Elsewhere, which is a sentence.
type Stream struct {
	Name      string
	Source    Source
	Elsewhere string
}

// Read answers a request that Check has found good.
func Read(ctx context.Context, q *Request, streams []Stream) *Answer {
	a := &Answer{Format: Format, Logs: []Log{}}
	room := MaxPageBytes
	if q.PageBytes > 0 {
		room = min(max(q.PageBytes, MinPageBytes), MaxPageBytes)
	}
	for _, s := range streams[:min(len(streams), maxLogs)] {
		l := Log{Name: s.Name, Lines: []Line{}, Unread: Clean(s.Elsewhere)}
		if s.Source != nil {
			l.fill(ctx, s.Source, &page{room: room / len(streams)}, q.Cursors[s.Name], q.Lines)
		}
		a.Logs = append(a.Logs, l)
	}
	return a
}

// fill reads a page. A cursor begins with a mark of its source, for a program's output moves: to a
// container, and to another.
func (l *Log) fill(ctx context.Context, s Source, p *page, cursor string, last int) {
	l.Where = Clean(s.Where())
	mark := manifest.Sum([]byte(l.Where)).Short() + " "
	at, same := strings.CutPrefix(cursor, mark)
	if !same && cursor != "" {
		p.gap("its output is in another place now: " + l.Where + "; lines may be missing or come twice")
		at, last = "", linesAtMove
	}
	next, err := s.read(ctx, p, at, last)
	if err != nil {
		l.Cursor, l.Unread, l.Failed = cursor, Clean("not read: "+err.Error()), true
		return
	}
	l.Cursor, l.Lines, l.More = mark+next, append(l.Lines, p.lines...), p.more
}

// errCursor is returned for a cursor that is none.
var errCursor = errors.New("the cursor is none that this machine has given")

// A page takes lines until it is full.
type page struct {
	lines []Line
	room  int  // bytes; the line that uses them up is the last
	more  bool // a line was not taken
}

// add takes a line, or reports that the page is full. The zero time is none.
func (p *page) add(at time.Time, text string) bool {
	if p.more = p.room <= 0; p.more {
		return false
	}
	l := Line{Text: Clean(text)}
	if !at.IsZero() {
		l.UnixMillis = at.UnixMilli()
	}
	p.lines, p.room = append(p.lines, l), p.room-len(l.Text)-lineOverhead
	return true
}

func (p *page) gap(text string) { p.lines = append(p.lines, Line{Text: Clean(text), Gap: true}) }
