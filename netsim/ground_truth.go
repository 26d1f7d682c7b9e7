package netsim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// groundTruth records what really happened to the payloads, regardless of what the nodes report. It
// also holds the event log of the run. It is safe for concurrent use.
type groundTruth struct {
	w *World

	mu       sync.Mutex
	states   map[*payload]*invariant.PayloadState // guarded by mu
	notes    []Note                               // guarded by mu: oldest first
	out      int                                  // guarded by mu: payloads that are out of service
	maxOut   int                                  // guarded by mu: the highest value of out
	stops    map[string]Note                      // guarded by mu: by robot, the first time that one of its programs was interrupted
	switches []Switch                             // guarded by mu: oldest first
}

func newGroundTruth(w *World) *groundTruth {
	return &groundTruth{w: w, states: map[*payload]*invariant.PayloadState{}, stops: map[string]Note{}}
}

// stateLocked returns the mutable state of p. The caller holds mu.
func (t *groundTruth) stateLocked(p *payload) *invariant.PayloadState {
	s := t.states[p]
	if s == nil {
		s = &invariant.PayloadState{}
		t.states[p] = s
	}
	return s
}

// stateOf returns a snapshot of the state of p.
func (t *groundTruth) stateOf(p *payload) invariant.PayloadState {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := *t.stateLocked(p)
	s.Ran = slices.Clip(s.Ran) // append-only, so it can be shared
	return s
}

// note adds an entry to the event log.
func (t *groundTruth) note(machine, kind, format string, args ...any) {
	t.noteAbout(nil, machine, kind, format, args...)
}

// noteAbout is like note, for the kinds that have a subject.
func (t *groundTruth) noteAbout(about *NoteSubject, machine, kind, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(Note{At: time.Since(Start), Machine: machine, Kind: kind, Text: fmt.Sprintf(format, args...), About: about})
}

func (t *groundTruth) noteLocked(machine, kind, format string, args ...any) {
	t.add(Note{At: time.Since(Start), Machine: machine, Kind: kind, Text: fmt.Sprintf(format, args...)})
}

func (t *groundTruth) add(n Note) {
	t.notes = append(t.notes, n)
	t.w.trace.Event("%s %s %s", n.Machine, n.Kind, n.Text)
	if t.w.events != nil {
		t.w.events.Event("%s %s %s", n.Machine, n.Kind, n.Text)
	}
}

// onEvent adds a node's event to the event log, with the time at which it happened.
func (t *groundTruth) onEvent(at time.Duration, machine string, e node.Event) {
	n := Note{At: at, Machine: machine, Kind: e.Kind, Text: e.Text}
	if e.Kind == "phase" || e.Kind == "halt" {
		n.About = &NoteSubject{Phase: e.Phase, Release: e.Release, Frozen: e.Frozen, Reason: e.Reason}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(n)
}

// since returns the entries of the event log, starting at index n.
func (t *groundTruth) since(n int) []Note {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.notes[n:len(t.notes):len(t.notes)]
}

// setOut marks a payload as in or out of service and updates the counters.
func (t *groundTruth) setOut(s *invariant.PayloadState, out bool) {
	if s.OutOfService == out {
		return
	}
	s.OutOfService = out
	if out {
		t.out++
	} else {
		t.out--
	}
	t.maxOut = max(t.maxOut, t.out)
}

func (t *groundTruth) onActivate(p *payload, to install.Payload, back bool) {
	t.mu.Lock()
	s := t.stateLocked(p)
	was := *s
	s.Running, s.Trial = to.Release, !back && s.Committed != to.Release
	s.Ran = append(s.Ran, to.Release.Digest)
	t.setOut(s, !back && !was.Committed.IsZero())
	verb := "activates"
	if back {
		verb = "rolls back to"
		t.noteStop(p, "rolled back")
	}
	t.noteLocked(p.r.name, "activate", "%s %s", verb, to.Release)
	t.noteSwitch(p, map[bool]string{false: Activated, true: WentBack}[back], to.Release)
	t.mu.Unlock()
	t.w.checks.OnActivate(p.checked, was, to, back)
}

func (t *groundTruth) onStart(p *payload, what install.Payload) {
	t.mu.Lock()
	s := t.stateLocked(p)
	was := *s
	s.Running = what.Release
	s.Ran = append(s.Ran, what.Release.Digest)
	if s.Trial && what.Release == s.Committed { // the trial was abandoned
		s.Trial = false
		t.setOut(s, false)
	}
	if len(was.Ran) > 0 {
		t.noteStop(p, "restarted")
	}
	t.noteLocked(p.r.name, "start", "starts %s", what.Release)
	t.mu.Unlock()
	t.w.checks.OnStart(p.checked, was, what)
}

func (t *groundTruth) onCommit(p *payload, what install.Payload) {
	t.mu.Lock()
	s := t.stateLocked(p)
	was := *s
	s.Committed, s.Trial = what.Release, false
	t.setOut(s, false)
	t.noteSwitch(p, Committed, what.Release)
	t.noteLocked(p.r.name, "commit", "commits %s", what.Release)
	t.mu.Unlock()
	t.w.checks.OnCommit(p.checked, was, what)
}

func (t *groundTruth) onStop(p *payload) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stateLocked(p)
	if !s.Running.IsZero() {
		t.noteStop(p, "stopped")
	}
	s.Running = manifest.Ref{}
}

// noteStop records that a program was interrupted, unless its robot already has such a record. The
// caller holds mu.
func (t *groundTruth) noteStop(p *payload, did string) {
	if _, has := t.stops[p.r.name]; !has && !p.isSettings() {
		t.stops[p.r.name] = Note{At: time.Since(Start), Machine: p.r.name, Text: did + " " + p.component}
	}
}

// fileEquals reports whether a file contains exactly want. It reads the file in small pieces.
func fileEquals(path string, want []byte) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	for piece := make([]byte, min(len(want)+1, 64<<10)); ; {
		n, err := f.Read(piece)
		if errors.Is(err, io.EOF) {
			return len(want) == 0, nil
		}
		if err != nil || !bytes.HasPrefix(want, piece[:n]) {
			return false, err
		}
		want = want[n:]
	}
}

// verifySlot compares the files in a slot with the release that was built, byte for byte.
func (t *groundTruth) verifySlot(p *payload, what install.Payload) error {
	if p.isSettings() && what.Release == update.Packaged {
		return nil // the placeholder has no files
	}
	rel := t.w.release(what.Release.Digest)
	if rel == nil {
		return fmt.Errorf("%w: %s was never built", invariant.ErrNotAgreed, what.Release)
	}
	files, ok := rel.files[p.r.model]
	if !ok {
		if files, ok = rel.files[""]; !ok {
			return fmt.Errorf("%w: %s has no variant for model %q", invariant.ErrNotAgreed, what.Release, p.r.model)
		}
	}
	for name, want := range files {
		same, err := fileEquals(filepath.Join(p.SlotDir(what.Slot), name), want)
		if err != nil {
			return err
		}
		if !same {
			return fmt.Errorf("file %q of release %s differs from what was built", name, what.Release)
		}
	}
	return nil
}

// noteSwitch records a change of release. The caller holds mu.
func (t *groundTruth) noteSwitch(p *payload, did string, to manifest.Ref) {
	t.switches = append(t.switches, Switch{At: time.Since(Start).Seconds(), Robot: p.r.name, Release: string(t.w.refOf(p.component, to.Version)), Did: did})
}
