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
	// maxQueued limits the queued messages. When the queue is full, the oldest message is dropped.
	maxLetters = 64
	// Retries back off exponentially from firstRetry to longestRetry. A message is dropped when an
	// attempt fails and the message is older than maxMessageAge.
	firstRetry   = 5 * time.Second
	longestRetry = 5 * time.Minute
	givenUp      = 24 * time.Hour
	// shutdownGrace is how long an attempt may continue during shutdown. An interrupted attempt is
	// repeated after the restart.
	lastWords = time.Second
)

// A queuedMessage is a message and the channels that have not delivered it yet.
type letter struct {
	Message api.AlertMessage `json:"message"`
	Ways    []string         `json:"ways"`
}

// An outbox delivers messages through each channel in order. A failing channel does not block the
// others.
type outbox struct {
	ways    []way
	log     *slog.Logger
	news    []chan struct{} // one per channel, capacity 1; signals a new message
	changed chan struct{}   // capacity 1; signals that a message was delivered or dropped

	mu      sync.Mutex     // guards the fields below
	letters []letter       // oldest first; an element's Channels slice is replaced, never modified
	counts  []api.AlertWay // one per channel
}

func newOutbox(ways []way, log *slog.Logger) *outbox {
	o := &outbox{ways: ways, log: log, changed: make(chan struct{}, 1)}
	for _, w := range ways {
		o.news, o.counts = append(o.news, make(chan struct{}, 1)), append(o.counts, api.AlertWay{Way: w.name, To: w.to})
	}
	return o
}

// address addresses each message to all channels.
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

// add queues messages for those of their channels that are configured.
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

// waiting returns a copy of the queue.
func (o *outbox) waiting() []letter {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.letters)
}

// channelStatus returns the counters and the last error of each channel.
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

// first returns the oldest message that is queued for channel i, or nil.
func (o *outbox) first(i int) *api.AlertMessage {
	for _, l := range o.waiting() {
		if slices.Contains(l.Ways, o.ways[i].name) {
			return &l.Message
		}
	}
	return nil
}

// recordAttempt records the result of an attempt on channel i. Unless again is set, it removes the
// message from that channel's queue.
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

// deliver sends queued messages through channel i until ctx ends.
func (o *outbox) carry(ctx context.Context, i int) {
	sending, cut := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx by shutdownGrace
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

// errorText returns the sanitized text of err, which may quote untrusted input. It returns "" for
// nil.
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
