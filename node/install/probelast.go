package install

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// A ProbeAnswer is the last answer of a probe that counted: failures do after Watch.FailAfter.
type ProbeAnswer struct {
	Name    string
	At      time.Time // zero: none has counted yet
	Failure string    // empty: it was well
}

// lastAnswers are those of one run, by watch.
type lastAnswers struct {
	mu sync.Mutex // guards the elements of of
	of []ProbeAnswer
}

func newLastAnswers(watches []Watch) *lastAnswers {
	l := &lastAnswers{}
	for _, w := range watches {
		l.of = append(l.of, ProbeAnswer{Name: w.Name})
	}
	return l
}

func (l *lastAnswers) note(a answer) {
	if !a.well && a.failed == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	last := &l.of[a.watch]
	last.At, last.Failure = time.Now(), strings.TrimPrefix(a.failed, "probe "+last.Name+": ")
}

// Last is what each probe has answered since the payload's start; while none runs, the configured ones
// without an answer.
func (p *Probes) Last() []ProbeAnswer {
	l := p.last.Load()
	if l == nil {
		l = newLastAnswers(p.watches)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.of)
}
