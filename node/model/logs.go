package model

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
)

const (
	// DaemonLog is the name of the daemon's own log. It is not a valid component name.
	DaemonLog = "Starling"
	// MaxLogLines is the largest value of LogsRequest.Lines.
	MaxLogLines = 10_000
)

// A LogsRequest requests log lines from a machine.
type LogsRequest struct {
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
	// Release, if not zero, limits the log file of Component to the latest run of the release with this
	// digest. A journal and the log of an older member are not limited.
	Release manifest.Digest `cbor:"-" json:"release,omitzero"`
}

// Check returns an error if q is invalid.
func (q *LogsRequest) Check() error {
	switch {
	case q.Lines < 0 || q.Lines > MaxLogLines:
		return fmt.Errorf("invalid number of lines %d: expected 0 to %d; starling preserve downloads full logs", q.Lines, MaxLogLines)
	case q.Component != "" && !manifest.ValidName(q.Component):
		return fmt.Errorf("invalid component name %.40q", q.Component)
	case len(q.Cursors) > logtext.MaxLogs:
		return errors.New("too many log cursors")
	}
	for name, c := range q.Cursors {
		if len(name) > logtext.MaxCursor || len(c) > logtext.MaxCursor {
			return errors.New("log cursor is too long")
		}
	}
	return nil
}

// An Logs holds one page of each requested log.
type Logs struct {
	Format uint      `cbor:"0,keyasint" json:"-"`
	Schema string    `cbor:"-" json:"schema"`
	Node   string    `cbor:"-" json:"node"`
	Logs   []LogPage `cbor:"1,keyasint" json:"logs"`
	// Refusal is the reason why the machine rejected the request.
	Refusal string `cbor:"2,keyasint" json:"-"`
	// PauseMillis is how long a follower should wait before its next request. It depends on the
	// swarm's network profile.
	PauseMillis int64 `cbor:"-" json:"pause_ms"`
}

// A LogPage is one page of a program's output.
type LogPage struct {
	Name  string    `cbor:"0,keyasint" json:"name"`            // the component's name, or "Starling" for the daemon
	Where string    `cbor:"1,keyasint" json:"where,omitempty"` // the log's path, or the command that shows it on that machine
	Lines []LogLine `cbor:"2,keyasint" json:"lines"`
	// Cursor is the start of the next page. More is true if that page already has lines.
	Cursor string `cbor:"3,keyasint" json:"cursor,omitempty"`
	More   bool   `cbor:"4,keyasint" json:"more,omitempty"`
	// Unread explains why there are no lines. Failed is true if the cause is an error.
	Unread string `cbor:"5,keyasint" json:"unread,omitempty"`
	Failed bool   `cbor:"6,keyasint" json:"failed,omitempty"`
}

// A LogLine is one line of output. If Gap is set, it is instead a note from Starling about missing
// lines.
type LogLine struct {
	_          struct{} `cbor:",toarray"`
	Text       string   `json:"text"`
	UnixMillis int64    `json:"unix_ms,omitempty"` // by the machine's clock; 0 if unknown
	Gap        bool     `json:"gap,omitempty"`
}

// Cursors returns the cursors for the next request.
func (a *Logs) Cursors() map[string]string {
	out := map[string]string{}
	for _, l := range a.Logs {
		out[l.Name] = l.Cursor
	}
	return out
}

// Tidy validates a response from another machine and makes its text safe for terminals.
func (a *Logs) Tidy() error {
	if len(a.Logs) > logtext.MaxLogs {
		return fmt.Errorf("too many logs in the response: %d", len(a.Logs))
	}
	a.Refusal = logtext.Sanitize(a.Refusal)
	for i := range a.Logs {
		l := &a.Logs[i]
		if l.Name != DaemonLog && !manifest.ValidName(l.Name) || len(l.Cursor) > logtext.MaxCursor || logtext.Sanitize(l.Cursor) != l.Cursor {
			return errors.New("invalid log name or cursor in the response")
		}
		l.Where, l.Unread = logtext.Sanitize(l.Where), logtext.Sanitize(l.Unread)
		for j := range l.Lines {
			l.Lines[j].Text = logtext.Sanitize(l.Lines[j].Text)
		}
	}
	return nil
}

// A EvidenceRequest requests a piece of a machine's evidence archive. The first request, with Offset 0,
// starts the collection.
type EvidenceRequest struct {
	Format uint `cbor:"0,keyasint" json:"-"`
	// Node is the member to query; empty means this machine.
	Node string `cbor:"-" json:"node,omitempty"`
	// Of requests this machine's information about the named member, instead of its own logs and
	// metrics.
	Of string `cbor:"-" json:"of,omitempty"`
	// Seal requests only a signature: this machine signs the file list with this digest as
	// evidence.Collected.
	Seal string `cbor:"-" json:"seal,omitempty"`
	// ID is a random string that is the same for all pieces of one archive.
	ID string `cbor:"1,keyasint" json:"id"`
	// Offset and Bytes select the piece. A request for the offset at the end frees the archive on
	// the machine.
	Offset int64 `cbor:"2,keyasint" json:"offset"`
	Bytes  int64 `cbor:"3,keyasint" json:"bytes"`
}

// A EvidencePiece is a part of the stream that package evidence decodes.
type EvidencePiece struct {
	Format uint   `cbor:"0,keyasint" json:"-"`
	Schema string `cbor:"-" json:"schema"`
	Data   []byte `cbor:"1,keyasint" json:"data"`
	// Total is the length of the stream. It is 0 while collection is in progress, and the client
	// should then retry.
	Total int64 `cbor:"2,keyasint" json:"total"`
	// Gone is true if the machine has discarded the archive, for example in a restart. The client
	// must start again.
	Gone bool `cbor:"3,keyasint" json:"gone,omitempty"`
	// Refusal is the reason why the machine rejected the request.
	Refusal string `cbor:"4,keyasint" json:"-"`
}
