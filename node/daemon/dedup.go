package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// toldAgain is how long a fault has lasted when it is told again, the last one also how
// often from then on: a robot may be without a network for weeks, and its log must still
// hold what came before.
var repeatAfter = []time.Duration{10 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour}

const (
	// forgotten is how long a fault must stay away to be news when it comes again. It is
	// above the hour after which the rarest of a node's own tries come again.
	forgetAfter = 2 * time.Hour
	// maxFaults bounds the faults that are remembered; the one unheard for the longest goes.
	maxFaults = 200
)

// A fold tells a warning once, then rarely, with how long it has lasted and how often it
// came. Two warnings are one if they differ in numbers alone, such as ports, addresses and
// process ids, unless they are about two members. What is no warning passes, unless it is a
// library's words or names an error: a revoked machine that is still on is refused each second.
type dedupHandler struct {
	next  slog.Handler
	with  string // the attributes that next was given, as text
	known *faults
}

type faults struct {
	mu sync.Mutex // guards of and its contents; not held while next writes
	of map[string]*fault
}

type fault struct {
	first, last, logged time.Time
	times               int // since it was told
	again               int // index in toldAgain
}

func newDedupHandler(next slog.Handler) *dedupHandler {
	return &dedupHandler{next: next, known: &faults{of: map[string]*fault{}}}
}

// Enabled is next's.
func (f *dedupHandler) Enabled(ctx context.Context, l slog.Level) bool { return f.next.Enabled(ctx, l) }

// WithAttrs keeps the memory of faults.
func (f *dedupHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &dedupHandler{f.next.WithAttrs(attrs), f.with + fmt.Sprint(attrs), f.known}
}

// WithGroup keeps it as well.
func (f *dedupHandler) WithGroup(name string) slog.Handler {
	return &dedupHandler{f.next.WithGroup(name), f.with + "." + name, f.known}
}

// Handle passes r on if it is news, or its time has come.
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

// sameOf is what stays of an attribute from one try to the next.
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

// seen counts one more of a fault and says whether to tell it: how long it has lasted, and
// how often it came since it was last told; zero for the first.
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
