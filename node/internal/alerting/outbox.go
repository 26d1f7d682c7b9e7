package alerting

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/text"
)

const (
	// maxLetters bounds the messages that wait; for one more the oldest is given up.
	maxLetters = 64
	// A message is tried again after firstRetry, then after twice as long up to longestRetry, until it has failed
	// at an age of givenUp.
	firstRetry   = 5 * time.Second
	longestRetry = 5 * time.Minute
	givenUp      = 24 * time.Hour
	// lastWords is how long a try may go on when the node ends: one that is cut off is made again.
	lastWords = time.Second
)

// A letter is a message, and the ways by which it has not left yet.
type letter struct {
	Message api.AlertMessage `json:"message"`
	Ways    []string         `json:"ways"`
}

// An outbox has messages leave by each way in their order. A way that fails keeps no other waiting.
type outbox struct {
	ways    []way
	log     *slog.Logger
	news    []chan struct{} // by way, of depth 1: a letter has come
	changed chan struct{}   // of depth 1: a letter has left

	mu      sync.Mutex     // guards what follows
	letters []letter       // oldest first; an element's Ways are replaced, never changed
	counts  []api.AlertWay // by way
}

func newOutbox(ways []way, log *slog.Logger) *outbox {
	o := &outbox{ways: ways, log: log, changed: make(chan struct{}, 1)}
	for _, w := range ways {
		o.news, o.counts = append(o.news, make(chan struct{}, 1)), append(o.counts, api.AlertWay{Way: w.name, To: w.to})
	}
	return o
}

// address makes letters for all ways.
func (o *outbox) address(messages []api.AlertMessage) (out []letter) {
	var names []string
	for _, w := range o.ways {
		names = append(names, w.name)
	}
	for _, m := range messages {
		if names != nil {
			out = append(out, letter{m, names})
		}
	}
	return out
}

// add takes letters, for those of their ways that there are.
func (o *outbox) add(letters []letter) {
	var lost []letter
	o.mu.Lock()
	for _, l := range letters {
		l.Ways = slices.DeleteFunc(slices.Clone(l.Ways), func(name string) bool {
			return !slices.ContainsFunc(o.ways, func(w way) bool { return w.name == name })
		})
		if len(l.Ways) > 0 {
			o.letters = append(o.letters, l)
		}
	}
	for len(o.letters) > maxLetters {
		for i, w := range o.ways {
			if slices.Contains(o.letters[0].Ways, w.name) {
				o.counts[i].Lost++
			}
		}
		lost, o.letters = append(lost, o.letters[0]), o.letters[1:]
	}
	o.mu.Unlock()
	for i := range lost {
		o.log.Error("alert given up", "err", "too many messages wait", "id", lost[i].Message.ID)
	}
	for _, c := range o.news {
		nudge(c)
	}
}

// waiting is a copy of the letters.
func (o *outbox) waiting() []letter {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.letters)
}

// standing is how each way fares.
func (o *outbox) standing() []api.AlertWay {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := slices.Clone(o.counts)
	for i := range out {
		for j := range o.letters {
			if slices.Contains(o.letters[j].Ways, out[i].Way) {
				out[i].Waiting++
			}
		}
	}
	return out
}

// first is the oldest message that waits for a way; nil is none.
func (o *outbox) first(i int) *api.AlertMessage {
	for _, l := range o.waiting() {
		if slices.Contains(l.Ways, o.ways[i].name) {
			return &l.Message
		}
	}
	return nil
}

// tried notes how a try has ended; unless it is made again, the message has left by that way.
func (o *outbox) tried(i int, id string, err error, again bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.counts[i].Error = words(err)
	at := slices.IndexFunc(o.letters, func(l letter) bool { return l.Message.ID == id })
	if again || at < 0 {
		return
	}
	if err == nil {
		o.counts[i].Sent++
	} else {
		o.counts[i].Lost++
	}
	l := &o.letters[at]
	if l.Ways = slices.DeleteFunc(slices.Clone(l.Ways), func(name string) bool { return name == o.ways[i].name }); len(l.Ways) == 0 {
		o.letters = slices.Delete(o.letters, at, at+1)
	}
	nudge(o.changed)
}

// carry sends by one way until ctx ends.
func (o *outbox) carry(ctx context.Context, i int) {
	sending, cut := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx by lastWords
	defer cut()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastWords, cut) })()
	w, tries, last := o.ways[i], 0, ""
	for ctx.Err() == nil {
		m := o.first(i)
		if m == nil {
			select {
			case <-ctx.Done():
			case <-o.news[i]:
			}
			continue
		}
		if m.ID != last {
			tries, last = 0, m.ID
		}
		tries++
		again, err := w.send(sending, m, tries)
		if err != nil && ctx.Err() != nil {
			return
		}
		again = again && err != nil && time.Since(m.Time) < givenUp
		o.tried(i, m.ID, err, again)
		switch {
		case again:
			o.log.Warn("alert not sent, trying again", "err", words(err), "way", w.name)
			wait(ctx, min(firstRetry<<min(tries-1, 10), longestRetry))
		case err != nil:
			o.log.Error("alert given up", "err", words(err), "way", w.name, "id", m.ID)
		}
	}
}

// words are those of an error, in which others may have written; empty for nil.
func words(err error) string {
	if err == nil {
		return ""
	}
	return text.Plain(err.Error(), maxText)
}

func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
