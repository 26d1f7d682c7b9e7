package notifier

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
)

const (
	// maxQueued limits the queued messages. When the queue is full, the oldest message is dropped.
	maxQueued = 64
	// Retries back off exponentially from firstRetry to longestRetry. A message is dropped when an
	// attempt fails and the message is older than maxMessageAge.
	firstRetry    = 5 * time.Second
	longestRetry  = 5 * time.Minute
	maxMessageAge = 24 * time.Hour
	// shutdownGrace is how long an attempt may continue during shutdown. An interrupted attempt is
	// repeated after the restart.
	shutdownGrace = time.Second
	// maxErrorText limits the text of a delivery error, in bytes.
	maxErrorText = 300
)

// errDuplicate is the result of a message that another node has already delivered.
var errDuplicate = errors.New("delivered by another node")

// A queuedMessage is a message and the channels that have not delivered it yet.
type queuedMessage struct {
	Message  api.AlertMessage   `json:"message"`
	Channels []string           `json:"ways"`
	notice   *alertstate.Notice // the source of the message; nil after a restart
}

// awaits reports whether w has yet to deliver a message.
func (w channel) awaits(m queuedMessage) bool { return slices.Contains(m.Channels, w.name) }

// An outbox delivers messages through each channel in order. A failing channel does not block the
// others.
type outbox struct {
	channels []channel
	log      *slog.Logger
	filter   *duplicateFilter // for the webhook; nil unless this node monitors the swarm
	wake     []chan struct{}  // one per channel, capacity 1; signals a new message
	changed  chan struct{}    // capacity 1; signals that a message was delivered or dropped

	mu     sync.Mutex      // guards the fields below
	queue  []queuedMessage // oldest first; an element's Channels slice is replaced, never modified
	counts []api.AlertWay  // one per channel
}

func newOutbox(ways []channel, log *slog.Logger) *outbox {
	o := &outbox{channels: ways, log: log, changed: make(chan struct{}, 1)}
	for _, w := range ways {
		o.wake, o.counts = append(o.wake, make(chan struct{}, 1)), append(o.counts, api.AlertWay{Way: w.name, To: w.to})
	}
	return o
}

// address returns a queue entry for each message, with all configured channels as its destinations.
func (o *outbox) address(messages []api.AlertMessage) (out []queuedMessage) {
	names := lists.Map(o.channels, func(w channel) string { return w.name })
	for _, m := range messages {
		if names != nil {
			out = append(out, queuedMessage{Message: m, Channels: names})
		}
	}
	return out
}

// add queues the given messages. Each is queued only for those of its destination channels that are
// currently configured.
func (o *outbox) add(letters []queuedMessage) {
	var lost []queuedMessage
	o.mu.Lock()
	for _, l := range letters {
		l.Channels = slices.DeleteFunc(slices.Clone(l.Channels), func(name string) bool {
			return !slices.ContainsFunc(o.channels, func(w channel) bool { return w.name == name })
		})
		if len(l.Channels) > 0 {
			o.queue = append(o.queue, l)
		}
	}
	for len(o.queue) > maxQueued {
		for i, w := range o.channels {
			if w.awaits(o.queue[0]) {
				o.counts[i].Lost++
			}
		}
		lost, o.queue = append(lost, o.queue[0]), o.queue[1:]
	}
	o.mu.Unlock()
	for i := range lost {
		o.log.Error("alert dropped", "err", "the alert queue is full", "id", lost[i].Message.ID)
	}
	for _, c := range o.wake {
		async.Signal(c)
	}
}

// waiting returns a copy of the queue.
func (o *outbox) waiting() []queuedMessage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.queue)
}

// channelStatus returns the counters and the last error of each channel.
func (o *outbox) channelStatus() []api.AlertWay {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := slices.Clone(o.counts)
	for i := range out {
		out[i].Waiting = lists.Count(o.queue, o.channels[i].awaits)
	}
	return out
}

// first returns the oldest message that is queued for channel i, or nil.
func (o *outbox) first(i int) *queuedMessage {
	return lists.FirstPointer(o.waiting(), o.channels[i].awaits)
}

// recordAttempt records the result of an attempt to deliver the message with the given ID through
// channel i. If the parameter again is set, the message stays queued for a retry. Otherwise the
// message is removed from that channel's queue.
func (o *outbox) recordAttempt(i int, id string, err error, again bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	skipped := errors.Is(err, errDuplicate)
	if !skipped {
		o.counts[i].Error = errorText(err)
	}
	at := slices.IndexFunc(o.queue, func(l queuedMessage) bool { return l.Message.ID == id })
	if again || at < 0 {
		return
	}
	switch {
	case skipped:
		o.counts[i].Skipped++
	case err == nil:
		o.counts[i].Sent++
	default:
		o.counts[i].Lost++
	}
	l := &o.queue[at]
	if l.Channels = slices.DeleteFunc(slices.Clone(l.Channels), func(name string) bool { return name == o.channels[i].name }); len(l.Channels) == 0 {
		o.queue = slices.Delete(o.queue, at, at+1)
	}
	async.Signal(o.changed)
}

// deliver sends queued messages through channel i until ctx ends.
func (o *outbox) deliver(ctx context.Context, i int) {
	sending, cut := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx by shutdownGrace
	defer cut()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shutdownGrace, cut) })()
	w, tries, last := o.channels[i], 0, ""
	for ctx.Err() == nil {
		next := o.first(i)
		if next == nil {
			select {
			case <-ctx.Done():
			case <-o.wake[i]:
			}
			continue
		}
		m, filtered := &next.Message, o.filter != nil && w.name == "webhook" && next.notice != nil
		if filtered && o.filter.isDuplicate(ctx, next.notice, m.Time) {
			o.log.Info("alert already delivered by another node", "way", w.name, "id", m.ID)
			o.filter.record(next.notice, false)
			o.recordAttempt(i, m.ID, errDuplicate, false)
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
		if filtered && err == nil {
			o.filter.record(next.notice, true)
		}
		again = again && err != nil && time.Since(m.Time) < maxMessageAge
		o.recordAttempt(i, m.ID, err, again)
		switch {
		case again:
			o.log.Warn("cannot send an alert; retrying", "err", errorText(err), "way", w.name)
			async.Sleep(ctx, min(firstRetry<<min(tries-1, 10), longestRetry))
		case err != nil:
			o.log.Error("alert dropped", "err", errorText(err), "way", w.name, "id", m.ID)
		}
	}
}

// errorText returns the sanitized text of err, which may quote untrusted input. It returns "" for
// nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return human.OneLine(err.Error(), maxErrorText)
}
