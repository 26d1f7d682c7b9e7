package alert

import (
	"cmp"
	"slices"
	"time"
)

const (
	// Max bounds the conditions that are followed: four for each member of the largest swarm. Further ones
	// are counted, and taken up when there is room. It bounds the ended alerts that are remembered, too.
	Max = 4096
	// maxRelapses bounds how often Pace.Calm doubles.
	maxRelapses = 6
)

type phase int

const (
	pending  phase = iota // it has not held for long enough
	due                   // it has, and nobody was told; it does not end before somebody is
	on                    // people were told
	over                  // it has ended, and nobody was told
	unwanted              // the same, because nobody looks any more
)

// news is what is to be said in a phase.
var news = map[phase]State{due: Begun, over: Over, unwanted: Dropped}

type entry struct {
	Alert
	phase    phase
	holds    bool          // in the last step
	held     time.Duration // while pending: for how long it was seen to hold
	well     time.Time     // while on: since when it is seen not to; zero is not
	waits    time.Time     // since when its news waits
	relapses int
}

// An ended alert is remembered for Pace.Memory.
type ended struct {
	at       time.Time
	relapses int
}

type topic struct {
	rule  string
	state State
}

// A Tracker follows conditions. It does no I/O and reads no clock; equal steps give equal notices.
// One goroutine owns it.
type Tracker struct {
	pace    Pace
	last    time.Time // of the last step
	entries map[Key]*entry
	ended   map[Key]ended
	said    map[topic]time.Time
	leftOut int
}

// New makes a Tracker that goes on where one ended whose Told was told.
func New(pace Pace, told []Alert) *Tracker {
	t := &Tracker{pace: pace, entries: map[Key]*entry{}, ended: map[Key]ended{}, said: map[topic]time.Time{}}
	for _, a := range told[:min(len(told), Max)] {
		a.Unknown = true
		t.entries[a.Key] = &entry{Alert: a, phase: on}
	}
	return t
}

// Step takes all conditions that hold now, and returns what to tell. standing is asked about each that held
// before and is not among them. now never goes back.
func (t *Tracker) Step(now time.Time, holding []Condition, standing func(Key) Standing) []Notice {
	seen := make(map[Key]bool, len(holding))
	t.leftOut = 0
	for _, c := range holding {
		if !seen[c.Key] {
			seen[c.Key] = true
			t.holds(now, c)
		}
	}
	for k, e := range t.entries {
		if !seen[k] {
			t.lacks(now, e, standing(k))
		}
	}
	for k, x := range t.ended {
		if now.Sub(x.at) > t.pace.Memory {
			delete(t.ended, k)
		}
	}
	t.last = now
	return t.tell(now)
}

func (t *Tracker) holds(now time.Time, c Condition) {
	e := t.entries[c.Key]
	if e == nil {
		if len(t.entries) >= Max {
			t.leftOut++
			return
		}
		e = &entry{Alert: Alert{Key: c.Key, Since: now}}
		if x, back := t.ended[c.Key]; back {
			e.relapses = min(x.relapses+1, maxRelapses)
		}
		t.entries[c.Key] = e
	}
	if e.holds {
		e.held += now.Sub(t.last)
	}
	e.Words, e.holds, e.Unknown, e.Passed, e.well = c.Words, true, false, false, time.Time{}
	switch {
	case e.phase == pending && e.held >= c.For:
		e.phase, e.waits = due, now
	case e.phase > on: // for those who were told it has never ended
		e.phase = on
	}
}

func (t *Tracker) lacks(now time.Time, e *entry, s Standing) {
	e.holds, e.Unknown, e.Passed = false, s == Unknown, s == Well
	switch {
	case s == Unknown:
		e.well = time.Time{}
	case e.phase == pending, e.phase == due && s == Unwatched:
		delete(t.entries, e.Key)
	case e.phase == on && s == Unwatched:
		e.phase, e.waits = unwanted, now
	case e.phase == on:
		if e.well.IsZero() {
			e.well = now
		}
		if now.Sub(e.well) >= t.pace.Calm<<e.relapses {
			e.phase, e.waits = over, now
		}
	}
}

// tell makes a notice of each topic whose time has come.
func (t *Tracker) tell(now time.Time) (out []Notice) {
	ripe := map[topic]bool{}
	for _, e := range t.entries {
		about := topic{e.Rule, news[e.phase]}
		said, before := t.said[about]
		if about.state != "" && now.Sub(e.waits) >= t.pace.Gather && (!before || now.Sub(said) >= t.pace.Apart) {
			ripe[about] = true
		}
	}
	for about := range ripe {
		n := Notice{about.rule, about.state, t.list(func(e *entry) bool { return topic{e.Rule, news[e.phase]} == about })}
		for _, a := range n.Alerts {
			e := t.entries[a.Key]
			if about.state == Begun {
				e.phase = on
				continue
			}
			delete(t.entries, a.Key)
			if len(t.ended) < Max {
				t.ended[a.Key] = ended{now, e.relapses}
			}
		}
		t.said[about] = now
		out = append(out, n)
	}
	slices.SortStableFunc(out, func(a, b Notice) int { return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.State, b.State)) })
	return out
}

func (t *Tracker) list(such func(*entry) bool) (out []Alert) {
	for _, e := range t.entries {
		if such(e) {
			out = append(out, e.Alert)
		}
	}
	slices.SortStableFunc(out, func(a, b Alert) int { return a.compare(b.Key) })
	return out
}

// On are the alerts that have begun and are not over, by key, whether people were told yet or not.
func (t *Tracker) On() []Alert {
	return t.list(func(e *entry) bool { return e.phase == due || e.phase == on })
}

// Told are the alerts of which people know the beginning and not the end: what must outlive a restart.
// Which they are changes only with a notice.
func (t *Tracker) Told() []Alert { return t.list(func(e *entry) bool { return e.phase >= on }) }

// LeftOut is how many conditions of the last step found no room.
func (t *Tracker) LeftOut() int { return t.leftOut }
