// Package history keeps the event log of a node, and notifies watchers when the node's status changes.
package history

import (
	"bytes"
	"cmp"
	"context"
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

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// maxRecent is the maximum number of events kept in memory.
	maxRecent = 1024
	// maxEventText is the maximum length of an event's text and of its reason, in bytes.
	maxEventText = 2 << 10
	// maxFileBytes is the size at which the file is rotated. One rotated file is kept.
	maxFileBytes = 8 << 20
	// tailBytes is how much of the end of each file Open reads.
	tailBytes = 1 << 20
	// numberLimit is greater than every valid event number. A line that reaches it is corrupt.
	numberLimit = 1 << 53
)

// A Log is a node's event history. It keeps the newest events in memory and appends all events to a
// file. At maxFileBytes the file is renamed to path.1, replacing the previous one. If the file
// cannot be written, the log continues in memory and retries with each event.
type Log struct {
	log       *slog.Logger
	changes   *async.Broadcast
	lastPhase atomic.Pointer[model.Event]

	mu       sync.Mutex    // guards the fields below and orders the writes
	path     string        // empty until Open
	file     *os.File      // nil while no file is open
	bytes    int64         // size of file
	torn     bool          // file ends with an incomplete line
	recent   []model.Event // oldest first, at most maxRecent
	next     uint64
	early    []model.Event // added before Open, not numbered yet
	writeErr error         // why the last write failed; nil if it succeeded
}

// New returns a log that keeps events in memory until Open is called.
func New(log *slog.Logger) *Log { return &Log{log: log, changes: async.NewBroadcast(), next: 1} }

// Open loads the newest events from the file at path, and appends the events that were added before
// Open. If such an early event names no member, it is attributed to the member given as self. After
// an error the log still keeps events in memory.
func (hl *Log) Open(path string, self member.ID) error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	hl.path = path
	err := errors.Join(hl.load(path+".1"), hl.load(path))
	hl.writeErr = hl.reopen()
	for _, ev := range hl.early {
		ev.Member = cmp.Or(ev.Member, string(self))
		hl.writeErr = hl.append(ev)
	}
	hl.early = nil
	return errors.Join(err, hl.writeErr)
}

// RetryWrite tests whether the file is writable again after a failed write. If the file is still
// not writable, RetryWrite returns the error.
func (hl *Log) RetryWrite() error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	if hl.writeErr != nil {
		hl.writeErr = hl.write(nil)
	}
	return hl.writeErr
}

// WriteError returns the error of the last write, or nil if it succeeded.
func (hl *Log) WriteError() error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	return hl.writeErr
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

// load reads the events at the end of a file. It skips incomplete and corrupt lines.
func (hl *Log) load(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > tailBytes {
		if _, err := f.Seek(-tailBytes, io.SeekEnd); err != nil {
			return fmt.Errorf("read the history: %w", err)
		}
	}
	data, err := io.ReadAll(io.LimitReader(f, tailBytes))
	for line := range bytes.Lines(data) {
		var ev model.Event
		line = line[bytes.LastIndexByte(line, 0)+1:] // a power cut may have replaced the last newline with NUL bytes
		if json.Unmarshal(line, &ev) == nil && ev.Number >= hl.next && ev.Number < numberLimit {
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

// Add numbers an event and appends it to the log. The event stays in memory even if the write
// fails.
func (hl *Log) Add(ev model.Event) error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	ev.Time, ev.Text, ev.Reason = time.Now().UTC(), human.OneLine(ev.Text, maxEventText), human.OneLine(ev.Reason, maxEventText)
	if hl.path == "" {
		hl.early = append(hl.early, ev)
		return nil
	}
	hl.writeErr = hl.append(ev)
	return hl.writeErr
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
	if err == nil && hl.bytes > maxFileBytes {
		err = hl.rotate()
	}
	return err
}

// rotate renames the file to path.1 and starts a new file.
func (hl *Log) rotate() error {
	old := hl.file
	hl.file = nil
	return errors.Join(old.Close(), os.Rename(hl.path, hl.path+".1"), hl.reopen())
}

// Since returns a copy of the events in memory with a number greater than n.
func (hl *Log) Since(n uint64) []model.Event {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	from := len(hl.recent)
	for from > 0 && hl.recent[from-1].Number > n { // from the end, because most callers are up to date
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

// LastNumber returns the number of the newest event.
func (hl *Log) LastNumber() uint64 {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	return hl.next - 1
}

// Close closes the file.
func (hl *Log) Close() error {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	if hl.file == nil {
		return nil
	}
	return hl.file.Close()
}

// Record adds an event and notifies the watchers. A write error is only logged.
func (hl *Log) Record(ev model.Event) {
	if err := hl.Add(ev); err != nil {
		hl.log.Warn("cannot write the event history", "err", err)
	}
	hl.NotifyChange()
}

// WriteErrorText returns a short form of WriteError, or "" if there is no error.
func (hl *Log) WriteErrorText() string {
	err := hl.WriteError()
	if number, ok := errors.AsType[syscall.Errno](err); ok {
		return number.Error()
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// NotifyChange notifies the watchers that the node's status has changed.
func (hl *Log) NotifyChange() { hl.changes.Wake() }

// Changed returns a channel that is closed at the next NotifyChange.
func (hl *Log) Changed() <-chan struct{} { return hl.changes.Next() }

// Await calls done immediately and after each change, until it returns true. Await returns false if
// ctx ends first.
func (hl *Log) Await(ctx context.Context, done func() bool) bool {
	for changed := hl.Changed(); !done(); changed = hl.Changed() {
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
	return true
}

// RecordPhase records that a component has entered another phase. If the component has only
// progressed within its phase, RecordPhase notifies the watchers without recording an event.
func (hl *Log) RecordPhase(self member.ID, component string, s update.Status) {
	ev := model.Event{
		Kind: "phase", Member: string(self), Component: component, Release: s.Release.Version, Digest: s.Release.Digest.String(),
		Phase: s.Phase.String(), Result: s.Result.String(), Rollout: s.Rollout, Text: s.String(),
	}
	if last := hl.lastPhase.Swap(&ev); last != nil && last.Phase == ev.Phase && last.Release == ev.Release && last.Component == ev.Component {
		hl.NotifyChange()
		return
	}
	hl.Record(ev)
}

// RecentEvents is how long an event is shown as a warning.
const RecentEvents = time.Hour
