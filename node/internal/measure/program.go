package measure

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
)

// askEvery is how often a trial looks at its thresholds; less than leastCalm.
const askEvery = time.Second

// Program is called at each start of a component's program, with a ctx that ends when the program does. From now
// on the thresholds of its release count. It returns the probes that thresholds are, and what reads the release's
// sources until ctx ends.
func (b *Board) Program(ctx context.Context, component string, d install.Driver) (probes []install.Watch, read func() error) {
	var m install.Measures
	var err error
	if knows, is := d.(install.Measuring); is {
		m, err = knows.Measures()
	}
	m.Every = cmp.Or(m.Every, b.cfg.Machine.Every)
	slowest := max(m.Every, b.cfg.Machine.Every)
	for _, x := range slices.Concat(m.Sources, b.cfg.Machine.Sources) {
		slowest = max(slowest, x.Every)
	}
	failing := slices.DeleteFunc(slices.Concat(b.cfg.Machine.Thresholds, m.Thresholds), func(t manifest.Threshold) bool { return !t.Fails })
	now := time.Now()
	s := &scope{guards: newGuards(now, m.Thresholds, slowest), trial: newGuards(now, failing, min(slowest, DefaultEvery)), faults: map[string]*fault{}}
	for _, g := range b.replace(ctx, component, s) {
		b.cfg.Note(component, true, g.String()+" is over: the release that runs now has no such threshold")
	}
	if err != nil || len(s.trial) > 0 { // a program is not well because its thresholds are lost
		probes = []install.Watch{{Name: "threshold", Prober: &trial{b: b, guards: s.trial, lost: err}, Every: askEvery, FailAfter: 1}}
	}
	return probes, func() error { return b.follow(ctx, component, s, m) }
}

// replace makes s the scope of a component. Guards that the one before had too go on as they are; it returns
// those that are breached and do not.
func (b *Board) replace(ctx context.Context, component string, s *scope) (ended []*guard) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if ctx.Err() != nil { // another start may have overtaken this one
		return nil
	}
	if old := b.scopes[component]; old != nil {
		for _, g := range old.guards {
			if i := slices.IndexFunc(s.guards, g.same); i >= 0 {
				s.guards[i] = g
			} else if !g.breached.IsZero() {
				ended = append(ended, g)
			}
		}
	}
	b.scopes[component] = s
	return ended
}

// A trial is the thresholds that fail one, as a probe of one start of a program.
type trial struct {
	b      *Board
	guards []*guard // guarded by b.mu
	lost   error    // why those of the release are not known
	well   bool     // it has said so once; belongs to Probe
}

// Probe fails while a threshold is breached. At first the program is not well either until each metric has had
// a good value, or the time for that is over: a trial would else be passed before anything was measured.
func (t *trial) Probe(context.Context) error {
	if t.lost != nil {
		return t.lost
	}
	now, waits := time.Now(), false
	t.b.mu.Lock()
	defer t.b.mu.Unlock()
	for _, g := range t.guards {
		if g.calm(now); !g.breached.IsZero() {
			return errors.New(g.words())
		}
		waits = waits || !g.seen && now.Sub(g.made) < g.patience() || !g.beyond.IsZero() && now.Sub(g.beyond) < g.For+g.patience()
	}
	if waits && !t.well {
		return install.ErrNotYet
	}
	t.well = true
	return nil
}
