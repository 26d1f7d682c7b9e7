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
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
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

// repeatAfter lists how long after its first occurrence a persistent fault is logged again. After
// the last entry, the fault is logged at that interval. Repeats are rare because a robot may be
// offline for weeks, and they must not push earlier events out of its log.
var repeatAfter = []time.Duration{10 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour}

const (
	// forgetAfter is how long a fault must be absent to count as new. It exceeds the node's longest
	// retry interval of one hour.
	forgetAfter = 2 * time.Hour
	// maxFaults limits the remembered faults. The least recently seen one is evicted.
	maxFaults = 200
)

// A dedupHandler logs a warning once, and then repeats it only rarely, with its duration and count.
// Two warnings are the same if they differ only in numbers, such as ports, addresses and PIDs,
// unless they concern different members.
//
// Records below level Warn are deduplicated only if they hold an error or a library's message,
// because those can also repeat without end. For example, a revoked machine that is still running
// is rejected every second.
type dedupHandler struct {
	next  slog.Handler
	with  string // the attributes passed to next, as text
	known *faults
}

type faults struct {
	mu sync.Mutex // guards of and its contents; not held while next writes
	of map[string]*fault
}

type fault struct {
	first, last, logged time.Time
	times               int // occurrences since it was last logged
	again               int // index in repeatAfter
}

func newDedupHandler(next slog.Handler) *dedupHandler {
	return &dedupHandler{next: next, known: &faults{of: map[string]*fault{}}}
}

// Enabled implements slog.Handler.
func (f *dedupHandler) Enabled(ctx context.Context, l slog.Level) bool { return f.next.Enabled(ctx, l) }

// WithAttrs implements slog.Handler. The new handler shares f's table of recent warnings.
func (f *dedupHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &dedupHandler{f.next.WithAttrs(attrs), f.with + fmt.Sprint(attrs), f.known}
}

// WithGroup implements slog.Handler. The new handler shares f's table of recent warnings.
func (f *dedupHandler) WithGroup(name string) slog.Handler {
	return &dedupHandler{f.next.WithGroup(name), f.with + "." + name, f.known}
}

// Handle passes r to the next handler, unless r repeats a recent warning that is not yet due to be
// logged again.
func (f *dedupHandler) Handle(ctx context.Context, r slog.Record) error {
	key, dedup := f.with+r.Message, r.Level >= slog.LevelWarn
	r.Attrs(func(a slog.Attr) bool {
		dedup = dedup || a.Key == "text" || a.Key == "err"
		key += " " + a.Key + "=" + dedupKey(a)
		return true
	})
	if !dedup {
		return f.next.Handle(ctx, r)
	}
	lasted, times, emit := f.known.seen(key, r.Time)
	if !emit {
		return nil
	}
	if times > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Duration("lasted", lasted.Round(time.Second)), slog.Int("times", times))
	}
	return f.next.Handle(ctx, r)
}

// dedupKey returns the part of a log attribute that is used to recognize a repeated warning. It
// omits the parts that change between retries.
func dedupKey(a slog.Attr) string {
	switch a.Key {
	case "err", "text", "reason", "said", "addr", "addresses":
	default:
		if a.Key == "member" || a.Value.Kind() == slog.KindString {
			return a.Value.String()
		}
	}
	return strings.Map(func(c rune) rune {
		if c >= '0' && c <= '9' {
			return -1
		}
		return c
	}, a.Value.String())
}

// seen counts an occurrence of a fault and reports whether to log the occurrence. It also returns
// how long the fault has lasted, and how often the fault has occurred since it was last logged.
// Both values are zero for a new fault.
func (k *faults) seen(key string, now time.Time) (lasted time.Duration, times int, emit bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	x := k.of[key]
	if x == nil || now.Sub(x.last) > forgetAfter {
		k.evictOldest()
		k.of[key] = &fault{first: now, last: now, logged: now}
		return 0, 0, true
	}
	x.last, x.times = now, x.times+1
	due := x.first.Add(repeatAfter[x.again])
	if x.again == len(repeatAfter)-1 {
		due = x.logged.Add(repeatAfter[x.again])
	}
	if now.Before(due) {
		return 0, 0, false
	}
	times, x.times, x.logged = x.times, 0, now
	for x.again < len(repeatAfter)-1 && now.Sub(x.first) >= repeatAfter[x.again] {
		x.again++
	}
	return now.Sub(x.first), times, true
}

func (k *faults) evictOldest() {
	if len(k.of) < maxFaults {
		return
	}
	oldest := ""
	for key, x := range k.of {
		if oldest == "" || x.last.Before(k.of[oldest].last) {
			oldest = key
		}
	}
	delete(k.of, oldest)
}

// ringLines writes the lines of a journal handler to a ring buffer. It replaces each line's numeric
// syslog priority prefix by a word.
type ringLines struct{ ring *logs.Ring }

func (w ringLines) Write(p []byte) (int, error) {
	priority, text, _ := strings.Cut(strings.TrimSuffix(string(p), "\n"), ">")
	switch priority {
	case "<3":
		text = "error: " + text
	case "<4":
		text = "warning: " + text
	}
	w.ring.Add(text)
	return len(p), nil
}

// withRing returns a handler that also keeps the latest lines in memory, for "starling logs".
func withRing(to slog.Handler, level slog.Level) (slog.Handler, *logs.Ring) {
	ring := logs.NewRing()
	return slog.NewMultiHandler(to, newJournal(ringLines{ring}, level)), ring
}
