// Package history keeps the event log of a node, and notifies watchers when the node's status changes.
package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// maxRecent bounds the events kept in memory for those who watch.
	maxRecent = 1024
	// maxEventText bounds an event's text and its reason, in bytes.
	maxEventText = 2 << 10
	// historyBytes is how long the file gets before a new one begins; as much again is kept.
	historyBytes = 8 << 20
	// historyRead is how much of the end of a file is read back.
	historyRead = 1 << 20
	// lastNumber is above every number of an event; a line that has a higher one is damaged.
	lastNumber = 1 << 53
)

// Log is the history of this node: the newest in memory, all in a file that is
// only appended to. At historyBytes the file becomes path.1, in place of the one that was
// that, and a new one begins. A node goes on without a file, and tries again at each event.
type Log struct {
	log       *slog.Logger
	changes   *async.Broadcast
	lastPhase atomic.Pointer[model.Event]

	mu     sync.Mutex    // guards what is below, and the order of lines in file
	path   string        // empty before open
	file   *os.File      // nil while there is none
	bytes  int64         // of file
	torn   bool          // file does not end with a whole line
	recent []model.Event // oldest first, at most maxRecent
	next   uint64
	early  []model.Event // from before open, without a number
	bad    error         // why the last event is not in the file; nil if it is
}

// New returns a log that keeps events in memory until Open is called.
func New(log *slog.Logger) *Log { return &Log{log: log, changes: async.NewBroadcast(), next: 1} }

// Open reads the newest events back, and has the file take what comes, and what came before.
// After an error the events are kept in memory. self is whom events from before are about.
func (hl *Log) Open(path string, self member.ID) error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	hl.path = path
	err := errors.Join(hl.load(path+".1"), hl.load(path))
	hl.bad = hl.reopen()
	for _, ev := range hl.early {
		if ev.Member == "" {
			ev.Member = string(self)
		}
		hl.bad = hl.append(ev)
	}
	hl.early = nil
	return errors.Join(err, hl.bad)
}

// RetryWrite writes to a file that has refused the last event, and returns why it still does.
func (hl *Log) RetryWrite() error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	if hl.bad != nil {
		hl.bad = hl.write(nil)
	}
	return hl.bad
}

// WriteError is why the last event was not written.
func (hl *Log) WriteError() error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	return hl.bad
}

func (hl *Log) reopen() error {
	f, err := os.OpenFile(hl.path, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("open the history: %w", err)
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(fmt.Errorf("open the history: %w", err), f.Close())
	}
	last := []byte{'\n'}
	if hl.bytes = info.Size(); hl.bytes > 0 {
		if _, err := f.ReadAt(last, hl.bytes-1); err != nil {
			return errors.Join(fmt.Errorf("read the history: %w", err), f.Close())
		}
	}
	hl.file, hl.torn = f, last[0] != '\n'
	return nil
}

// load reads the newest events back. What is no event is left out: a torn line, or a
// damaged one.
func (hl *Log) load(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > historyRead {
		if _, err := f.Seek(-historyRead, io.SeekEnd); err != nil {
			return fmt.Errorf("read the history: %w", err)
		}
	}
	data, err := io.ReadAll(io.LimitReader(f, historyRead))
	for line := range bytes.Lines(data) {
		var ev model.Event
		if json.Unmarshal(line, &ev) == nil && ev.Number >= hl.next && ev.Number < lastNumber {
			hl.keep(ev)
		}
	}
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	return nil
}

func (hl *Log) keep(ev model.Event) {
	hl.next = ev.Number + 1
	hl.recent = append(hl.recent, ev)
	if len(hl.recent) > maxRecent {
		hl.recent = append([]model.Event(nil), hl.recent[len(hl.recent)-maxRecent:]...)
	}
}

// Add numbers and keeps an event, also when it cannot be written down.
func (hl *Log) Add(ev model.Event) error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	ev.Time, ev.Text, ev.Reason = time.Now().UTC(), text.Plain(ev.Text, maxEventText), text.Plain(ev.Reason, maxEventText)
	if hl.path == "" {
		hl.early = append(hl.early, ev)
		return nil
	}
	hl.bad = hl.append(ev)
	return hl.bad
}

func (hl *Log) append(ev model.Event) error {
	ev.Number = hl.next
	hl.keep(ev)
	line, err := json.Marshal(ev)
	if err != nil {
		return err
	}
	return hl.write(line)
}

func (hl *Log) write(line []byte) error {
	if hl.file == nil {
		if err := hl.reopen(); err != nil {
			return err
		}
	}
	if hl.torn {
		line = append([]byte{'\n'}, line...)
	}
	n, err := hl.file.Write(append(line, '\n'))
	hl.bytes += int64(n)
	hl.torn = hl.torn && n == 0 || err != nil && n > 0
	if err == nil && hl.bytes > historyBytes {
		err = hl.rotate()
	}
	return err
}

// rotate begins a new file.
func (hl *Log) rotate() error {
	old := hl.file
	hl.file = nil
	return errors.Join(old.Close(), os.Rename(hl.path, hl.path+".1"), hl.reopen())
}

// Since returns the events with a higher number.
func (hl *Log) Since(n uint64) []model.Event {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	from := len(hl.recent)
	for from > 0 && hl.recent[from-1].Number > n { // who asks mostly lacks none
		from--
	}
	return append([]model.Event(nil), hl.recent[from:]...)
}

// All returns the events in memory, oldest first. The caller must not modify them.
func (hl *Log) All() []model.Event {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	return slices.Clip(hl.recent)
}

// LastNumber is the number of the newest event.
func (hl *Log) LastNumber() uint64 {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	return hl.next - 1
}

func (hl *Log) Close() error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	if hl.file == nil {
		return nil
	}
	return hl.file.Close()
}

// Record records an event and wakes those who watch.
func (hl *Log) Record(ev model.Event) {
	if err := hl.Add(ev); err != nil {
		hl.log.Warn("history not written", "err", err)
	}
	hl.NotifyChange()
}

// WriteErrorText is why this node's disk takes nothing, in short; empty if it does.
func (hl *Log) WriteErrorText() string {
	err := hl.WriteError()
	var number syscall.Errno
	if errors.As(err, &number) {
		return number.Error()
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// NotifyChange tells those who look at the node that there is something to see.
func (hl *Log) NotifyChange() { hl.changes.Wake() }

// Changed is closed when something in Status has changed since it was called.
func (hl *Log) Changed() <-chan struct{} { return hl.changes.Next() }

// RecordPhase records that a component has entered another phase. Progress within a phase only
// notifies the watchers.
func (hl *Log) RecordPhase(self member.ID, component string, s update.Status) {
	ev := model.Event{
		Kind: "phase", Member: string(self), Component: component, Release: s.Release.Version, Digest: s.Release.Digest.String(),
		Phase: s.Phase.String(), Rollout: s.Rollout, Text: s.String(),
	}
	if last := hl.lastPhase.Swap(&ev); last != nil && last.Phase == ev.Phase && last.Release == ev.Release && last.Component == ev.Component {
		hl.NotifyChange()
		return
	}
	hl.Record(ev)
}
