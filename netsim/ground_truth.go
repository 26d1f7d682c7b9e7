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
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
)

// groundTruth is what really happened to the payloads, whatever the nodes say. The
// robots' own goroutines write it, the story's reads it.
type groundTruth struct {
	w *World

	mu            sync.Mutex
	parts         map[*payload]*payloadState // guarded by mu
	notes         []Note                     // guarded by mu: oldest first
	out           int                        // guarded by mu: robots out of service now
	worst         int                        // guarded by mu: the most there ever were
	switchRecords []switchRecord             // guarded by mu: oldest first
}

// payloadState is how one payload stands.
type payloadState struct {
	running   manifest.Ref      // what was started last; zero while nothing runs
	committed manifest.Ref      // zero before the first
	trial     bool              // activated, and neither committed nor gone back since
	out       bool              // out of service by an update: stopped for one, or on trial
	ran       []manifest.Digest // every release that was ever started, in that order
}

// A Note is one thing that happened.
type Note struct {
	At      time.Duration `json:"at"` // since the start
	Machine string        `json:"machine"`
	Kind    string        `json:"kind"` // "activate", "commit", "order", "fault", …
	Text    string        `json:"text"`
}

func newGroundTruth(w *World) *groundTruth {
	return &groundTruth{w: w, parts: map[*payload]*payloadState{}}
}

// of is the payloadState of p; the caller holds mu.
func (t *groundTruth) of(p *payload) *payloadState {
	s := t.parts[p]
	if s == nil {
		s = &payloadState{}
		t.parts[p] = s
	}
	return s
}

// stateOf is how p stands now.
func (t *groundTruth) stateOf(p *payload) payloadState {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := *t.of(p)
	s.ran = slices.Clip(s.ran) // it only grows
	return s
}

// note writes down what happened.
func (t *groundTruth) note(machine, kind, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteLocked(machine, kind, format, args...)
}

func (t *groundTruth) noteLocked(machine, kind, format string, args ...any) {
	t.add(Note{time.Since(Start), machine, kind, fmt.Sprintf(format, args...)})
}

func (t *groundTruth) add(n Note) {
	t.notes = append(t.notes, n)
	t.w.trace.Event("%s %s %s", n.Machine, n.Kind, n.Text)
	if t.w.events != nil {
		t.w.events.Event("%s %s %s", n.Machine, n.Kind, n.Text)
	}
}

// onEvent writes down what a node has said of itself, and when it did.
func (t *groundTruth) onEvent(at time.Duration, machine string, e node.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(Note{at, machine, e.Kind, e.Text})
}

// since returns the notes from number n on.
func (t *groundTruth) since(n int) []Note {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.notes[n:len(t.notes):len(t.notes)]
}

// setOut counts robots out of service.
func (t *groundTruth) setOut(s *payloadState, out bool) {
	if s.out == out {
		return
	}
	s.out = out
	if out {
		t.out++
	} else {
		t.out--
	}
	t.worst = max(t.worst, t.out)
}

func (t *groundTruth) activates(p *payload, to install.Payload, back bool) {
	wrong := t.wrongBytes(p, to)
	t.mu.Lock()
	s := t.of(p)
	was := *s
	s.running, s.trial = to.Release, !back && s.committed != to.Release
	s.ran = append(s.ran, to.Release.Digest)
	t.setOut(s, !back && !was.committed.IsZero())
	verb := "activates"
	if back {
		verb = "goes back to"
	}
	t.noteLocked(p.r.name, "activate", "%s %s", verb, to.Release)
	t.noteSwitch(p, map[bool]string{false: Activated, true: WentBack}[back], to.Release)
	t.mu.Unlock()
	t.w.checks.onActivate(p, was, to, back, wrong)
}

func (t *groundTruth) starts(p *payload, what install.Payload) {
	wrong := t.wrongBytes(p, what)
	t.mu.Lock()
	s := t.of(p)
	was := *s
	s.running = what.Release
	s.ran = append(s.ran, what.Release.Digest)
	if s.trial && what.Release == s.committed { // the trial is given up
		s.trial = false
		t.setOut(s, false)
	}
	t.noteLocked(p.r.name, "start", "starts %s", what.Release)
	t.mu.Unlock()
	t.w.checks.onStart(p, was, what, wrong)
}

func (t *groundTruth) commits(p *payload, what install.Payload) {
	t.mu.Lock()
	s := t.of(p)
	was := *s
	s.committed, s.trial = what.Release, false
	t.setOut(s, false)
	t.noteSwitch(p, Committed, what.Release)
	t.noteLocked(p.r.name, "commit", "commits %s", what.Release)
	t.mu.Unlock()
	t.w.checks.onCommit(p, was, what)
}

func (t *groundTruth) stops(p *payload) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(p).running = manifest.Ref{}
}

func (t *groundTruth) powerOff(p *payload) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(p).running = manifest.Ref{}
}

// errNotAgreed is wrapped when a release is none that the owner signed for a robot.
var errNotAgreed = errors.New("not agreed")

// fileHolds compares a file with want, a piece at a time.
func fileHolds(path string, want []byte) (bool, error) {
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

// wrongBytes compares a slot with what was built, byte for byte.
func (t *groundTruth) wrongBytes(p *payload, what install.Payload) error {
	rel := t.w.release(what.Release.Digest)
	if rel == nil {
		return fmt.Errorf("%w: %s was never built", errNotAgreed, what.Release)
	}
	files, ok := rel.files[p.r.model]
	if !ok {
		if files, ok = rel.files[""]; !ok {
			return fmt.Errorf("%w: no variant of %s is for model %q", errNotAgreed, what.Release, p.r.model)
		}
	}
	for name, want := range files {
		same, err := fileHolds(filepath.Join(p.SlotDir(what.Slot), name), want)
		if err != nil {
			return err
		}
		if !same {
			return fmt.Errorf("%s of %s differs from what was built", name, what.Release)
		}
	}
	return nil
}
