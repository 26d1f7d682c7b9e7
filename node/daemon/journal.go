package daemon

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/human"
)

// isJournal reports whether w is the systemd journal (JOURNAL_STREAM in systemd.exec(5)).
func isJournal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

// A journal is a slog.Handler that writes readable lines for the systemd journal: the priority
// (sd-daemon(3)), the message, the cause and the remaining attributes. The journal adds the time.
type journal struct {
	text slog.Handler // formats the remaining attributes into line
	to   *journalTo
}

type journalTo struct {
	mu   sync.Mutex // guards line and serializes writes
	line bytes.Buffer
	w    io.Writer
}

func newJournal(w io.Writer, level slog.Leveler) *journal {
	to := &journalTo{w: w}
	return &journal{to: to, text: slog.NewTextHandler(&to.line, &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		_, level := a.Value.Any().(slog.Level)
		if len(groups) == 0 && (holdsCause(a.Key) || a.Value.Kind() == slog.KindTime || level || a.Key == slog.MessageKey) {
			return slog.Attr{}
		}
		return a
	}})}
}

// holdsCause reports whether the log attribute with this key holds the cause of the event as readable
// text.
func holdsCause(key string) bool { return key == "err" || key == "text" }

// Enabled implements slog.Handler.
func (j *journal) Enabled(ctx context.Context, l slog.Level) bool { return j.text.Enabled(ctx, l) }

// WithAttrs implements slog.Handler.
func (j *journal) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &journal{j.text.WithAttrs(attrs), j.to}
}

// WithGroup implements slog.Handler.
func (j *journal) WithGroup(name string) slog.Handler { return &journal{j.text.WithGroup(name), j.to} }

// Handle writes one line.
func (j *journal) Handle(ctx context.Context, r slog.Record) error {
	why := ""
	r.Attrs(func(a slog.Attr) bool {
		if holdsCause(a.Key) {
			why += ": " + human.Printable(strings.ReplaceAll(strings.TrimSpace(a.Value.String()), "\n", "; "))
		}
		return true
	})
	j.to.mu.Lock()
	defer j.to.mu.Unlock()
	j.to.line.Reset()
	if err := j.text.Handle(ctx, r); err != nil {
		return err
	}
	rest := strings.TrimSpace(j.to.line.String())
	if rest != "" {
		rest = "  " + rest
	}
	_, err := fmt.Fprintf(j.to.w, "<%d>%s%s%s\n", priority(r.Level), human.Printable(r.Message), why, rest)
	return err
}

// priority returns the syslog priority for a level.
func priority(l slog.Level) int {
	switch {
	case l >= slog.LevelError:
		return 3
	case l >= slog.LevelWarn:
		return 4
	case l >= slog.LevelInfo:
		return 6
	}
	return 7
}
