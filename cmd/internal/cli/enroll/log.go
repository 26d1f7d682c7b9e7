package enroll

import (
	"context"
	"log/slog"
	"sync"
)

// A joinLog is a slog.Handler that prints the warnings of a joining node. It suppresses consecutive
// duplicates, and keeps the last warning for the final error.
type joinLog struct {
	slog.Handler // slog.DiscardHandler
	printf       func(format string, args ...any)

	mu    sync.Mutex // guards the fields below; never held while printing
	last  string
	quiet bool // the node has joined, so its shutdown warnings are irrelevant
}

func newJoinLog(printf func(format string, args ...any)) *joinLog {
	return &joinLog{Handler: slog.DiscardHandler, printf: printf}
}

// Enabled reports whether l is a warning or an error.
func (*joinLog) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

// WithAttrs ignores the attributes, because the user only needs the cause.
func (j *joinLog) WithAttrs([]slog.Attr) slog.Handler { return j }

// WithGroup ignores the group.
func (j *joinLog) WithGroup(string) slog.Handler { return j }

// Handle prints the message with its cause and hint, unless it repeats the previous message.
func (j *joinLog) Handle(_ context.Context, r slog.Record) error {
	text, explanation, next, reported := r.Message, "", "", false
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "err" {
			text += ": " + a.Value.String()
		}
		if a.Key == "explanation" {
			explanation = a.Value.String()
		}
		if a.Key == "next" {
			next = a.Value.String()
		}
		reported = reported || a.Key == "profile" // the command has already printed this warning, with the file name
		return true
	})
	if explanation != "" { // the message and the error are written for the log
		text = explanation
	}
	j.mu.Lock()
	show := !j.quiet && !reported && text != j.last
	if show {
		j.last = text
	}
	j.mu.Unlock()
	if show {
		j.printf("  %s", text)
	}
	if show && next != "" {
		j.printf("  hint: %s", next)
	}
	return nil
}

// mute suppresses all further output.
func (j *joinLog) mute() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.quiet = true
}

// cause returns the last printed warning, or "" if there was none.
func (j *joinLog) cause() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.last
}
