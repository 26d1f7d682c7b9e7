package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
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

// An Event is something that happened on this node, for people and for the audit.
// Numbers rise by one, so that whoever watches sees a gap.
type Event struct {
	Number uint64    `json:"number"`
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"` // "phase", "order", "leader", "joined", …
	Member string    `json:"member,omitempty"`
	Text   string    `json:"text"`
	// Component, Release and Phase are set for kind phase; Rollout, Status and Stage
	// for kind order when it is about a rollout.
	Component string `json:"component,omitempty"`
	Release   string `json:"release,omitempty"`
	Digest    string `json:"digest,omitempty"`
	Phase     string `json:"phase,omitempty"`
	Rollout   uint64 `json:"rollout,omitempty"`
	Status    string `json:"status,omitempty"`
	Stage     string `json:"stage,omitempty"`
	Reason    string `json:"reason,omitempty"` // why the rollout has this status
}

// events is the history of this node: the newest in memory, all in a file that is
// only appended to. At historyBytes the file becomes path.1, in place of the one that was
// that, and a new one begins. A node goes on without a file, and tries again at each event.
type events struct {
	mu     sync.Mutex // guards what is below, and the order of lines in file
	path   string     // empty before open
	file   *os.File   // nil while there is none
	bytes  int64      // of file
	torn   bool       // file does not end with a whole line
	recent []Event    // oldest first, at most maxRecent
	next   uint64
	early  []Event // from before open, without a number
	bad    error   // why the last event is not in the file; nil if it is
}

func openEvents(path string) (*events, error) {
	e := newEvents()
	return e, e.open(path, "")
}

func newEvents() *events { return &events{next: 1} }

// open reads the newest events back, and has the file take what comes, and what came before.
// After an error the events are kept in memory. self is whom events from before are about.
func (e *events) open(path string, self member.ID) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.path = path
	err := errors.Join(e.load(path+".1"), e.load(path))
	e.bad = e.reopen()
	for _, ev := range e.early {
		if ev.Member == "" {
			ev.Member = string(self)
		}
		e.bad = e.append(ev)
	}
	e.early = nil
	return errors.Join(err, e.bad)
}

// retry writes to a file that has refused the last event, and returns why it still does.
func (e *events) retry() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.bad != nil {
		e.bad = e.write(nil)
	}
	return e.bad
}

// refused is why the last event was not written.
func (e *events) refused() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.bad
}

func (e *events) reopen() error {
	f, err := os.OpenFile(e.path, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("open the history: %w", err)
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(fmt.Errorf("open the history: %w", err), f.Close())
	}
	last := []byte{'\n'}
	if e.bytes = info.Size(); e.bytes > 0 {
		if _, err := f.ReadAt(last, e.bytes-1); err != nil {
			return errors.Join(fmt.Errorf("read the history: %w", err), f.Close())
		}
	}
	e.file, e.torn = f, last[0] != '\n'
	return nil
}

// load reads the newest events back. What is no event is left out: a torn line, or a
// damaged one.
func (e *events) load(path string) error {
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
		var ev Event
		if json.Unmarshal(line, &ev) == nil && ev.Number >= e.next && ev.Number < lastNumber {
			e.keep(ev)
		}
	}
	if err != nil {
		return fmt.Errorf("read the history: %w", err)
	}
	return nil
}

func (e *events) keep(ev Event) {
	e.next = ev.Number + 1
	e.recent = append(e.recent, ev)
	if len(e.recent) > maxRecent {
		e.recent = append([]Event(nil), e.recent[len(e.recent)-maxRecent:]...)
	}
}

// add numbers and keeps an event, also when it cannot be written down.
func (e *events) add(ev Event) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	ev.Time, ev.Text, ev.Reason = time.Now().UTC(), text.Plain(ev.Text, maxEventText), text.Plain(ev.Reason, maxEventText)
	if e.path == "" {
		e.early = append(e.early, ev)
		return nil
	}
	e.bad = e.append(ev)
	return e.bad
}

func (e *events) append(ev Event) error {
	ev.Number = e.next
	e.keep(ev)
	line, err := json.Marshal(ev)
	if err != nil {
		return err
	}
	return e.write(line)
}

func (e *events) write(line []byte) error {
	if e.file == nil {
		if err := e.reopen(); err != nil {
			return err
		}
	}
	if e.torn {
		line = append([]byte{'\n'}, line...)
	}
	n, err := e.file.Write(append(line, '\n'))
	e.bytes += int64(n)
	e.torn = e.torn && n == 0 || err != nil && n > 0
	if err == nil && e.bytes > historyBytes {
		err = e.turn()
	}
	return err
}

// turn begins a new file.
func (e *events) turn() error {
	old := e.file
	e.file = nil
	return errors.Join(old.Close(), os.Rename(e.path, e.path+".1"), e.reopen())
}

// since returns the events with a higher number.
func (e *events) since(n uint64) []Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	from := len(e.recent)
	for from > 0 && e.recent[from-1].Number > n { // who asks mostly lacks none
		from--
	}
	return append([]Event(nil), e.recent[from:]...)
}

// last is the number of the newest event.
func (e *events) last() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.next - 1
}

func (e *events) close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.file == nil {
		return nil
	}
	return e.file.Close()
}

// note records an event and wakes those who watch.
func (n *Node) note(ev Event) {
	if err := n.events.add(ev); err != nil {
		n.log.Warn("history not written", "err", err)
	}
	n.changed()
}

// Events returns what happened here after the event with that number; 0 is as far
// back as memory goes.
func (n *Node) Events(since uint64) []Event { return n.events.since(since) }

// noteExit records that a payload ended by itself, with more than a report has room for.
func (n *Node) noteExit(component string, x install.Exit) {
	n.board.Exited(time.Now(), component)
	text := component + " ended: " + x.Words()
	if x.Log != "" {
		text += "; its log is " + x.Log
	}
	if x.Left != "" {
		text += "; what it had started was ended with it: " + x.Left
	}
	n.note(Event{Kind: "payload-ended", Member: string(n.id()), Component: component, Text: text})
}

// noteStatus records a change of phase.
func (n *Node) noteStatus(component string, s update.Status) {
	if n.series.Runs(time.Now(), component, s.Running.Digest) {
		nudge(n.switched)
	}
	ev := Event{
		Kind: "phase", Member: string(n.id()), Component: component, Release: s.Release.Version, Digest: s.Release.Digest.String(),
		Phase: s.Phase.String(), Rollout: s.Rollout, Text: s.String(),
	}
	if last := n.lastPhase.Swap(&ev); last != nil && last.Phase == ev.Phase && last.Release == ev.Release && last.Component == ev.Component {
		n.changed() // progress only
		return
	}
	n.note(ev)
}
