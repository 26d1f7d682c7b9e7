package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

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
