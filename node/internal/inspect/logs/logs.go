// Package logs reads the output of a machine's programs and its daemon in pages of bounded size.
//
//	a := logs.Read(ctx, &model.LogsRequest{Lines: 50}, streams) // the last lines, or their first page
//	a = logs.Read(ctx, &model.LogsRequest{Cursors: a.Cursors()}, streams) // the lines added since
//
// The client keeps the cursors and the server is stateless, so a link may break or a robot may
// restart between two pages. A gap line marks lost lines. All returned text is safe to print in a
// terminal.
package logs

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// Format is the wire format version of model.LogsRequest and model.Logs.
	Format = 1
	// MinPageBytes and MaxPageBytes bound the text in a response. Each log may exceed its share by
	// one line.
	MinPageBytes, MaxPageBytes = 2 << 10, 48 << 10
	// MaxRequestBytes and MaxResponseBytes limit the encoded messages.
	MaxRequestBytes, MaxResponseBytes = 16 << 10, 256 << 10
	// lineOverhead is the size in bytes charged for a line in addition to its text.
	lineOverhead = 16
	// linesAfterJump is how many trailing lines are shown after the output has moved to another
	// source or a follower has skipped ahead.
	linesAfterJump = 20
)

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
func Read(ctx context.Context, q *model.LogsRequest, streams []Stream) *model.Logs {
	a := &model.Logs{Format: Format, Logs: []model.LogPage{}}
	room := MaxPageBytes
	if q.PageBytes > 0 {
		room = min(max(q.PageBytes, MinPageBytes), MaxPageBytes)
	}
	for _, s := range streams[:min(len(streams), logtext.MaxLogs)] {
		l := model.LogPage{Name: s.Name, Lines: []model.LogLine{}, Unread: logtext.Sanitize(s.Elsewhere)}
		if s.Source != nil {
			fill(ctx, &l, s.Source, &page{remaining: room / len(streams), secrets: s.Secrets}, q.Cursors[s.Name], q.Lines)
		}
		a.Logs = append(a.Logs, l)
	}
	return a
}

// fill reads one page of the log from s. Each cursor starts with a hash of the source that it
// belongs to, because a program's output can move, for example from a file to a container or
// between containers.
func fill(ctx context.Context, l *model.LogPage, s Source, p *page, cursor string, last int) {
	l.Where = logtext.Sanitize(s.Where())
	mark := manifest.Sum([]byte(l.Where)).Short() + " "
	at, same := strings.CutPrefix(cursor, mark)
	if !same && cursor != "" {
		p.gap("the output has moved to " + l.Where + "; lines may be missing or repeated")
		at, last = "", linesAfterJump
	}
	next, err := s.read(ctx, p, at, last)
	if err != nil {
		l.Cursor, l.Unread, l.Failed = cursor, logtext.Sanitize("cannot read the log: "+p.secrets.String(err.Error())), true
		return
	}
	l.Cursor, l.Lines, l.More = mark+next, append(l.Lines, p.lines...), p.more
}

// errCursor is returned for a malformed cursor.
var errCursor = errors.New("invalid log cursor")

// A page collects lines until it is full.
type page struct {
	lines     []model.LogLine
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
	if head, cut := strings.CutSuffix(text, logtext.CutMark); cut {
		text = p.secrets.Fragment(head) + logtext.CutMark
	} else {
		text = p.secrets.String(text)
	}
	l := model.LogLine{Text: logtext.Sanitize(text)}
	if !at.IsZero() {
		l.UnixMillis = at.UnixMilli()
	}
	p.lines, p.remaining = append(p.lines, l), p.remaining-len(l.Text)-lineOverhead
	return true
}

func (p *page) gap(text string) {
	p.lines = append(p.lines, model.LogLine{Text: logtext.Sanitize(text), Gap: true})
}
