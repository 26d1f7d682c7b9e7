package alert

import (
	"cmp"
	"slices"
	"time"
)

const (
	// Max limits the tracked conditions to four per member of the largest swarm. Further conditions
	// are counted, and tracked once there is capacity. Max also limits the remembered resolved
	// alerts.
	Max = 4096
	// maxFlaps limits how often Timing.ResolveAfter doubles.
	maxRelapses = 6
)

type phase int

const (
	pending  phase = iota // has not held long enough to fire
	due                   // has fired but is not notified yet; cannot be resolved before it is
	on                    // has fired and was notified
	over                  // is resolved but not notified yet
	unwanted              // is no longer monitored but not notified yet
)

// noticeState maps each phase that awaits a notification to the state to report.
var news = map[phase]State{due: Begun, over: Over, unwanted: Dropped}

type entry struct {
	Alert
	phase    phase
	holds    bool          // whether the condition held in the last step
	held     time.Duration // while pending: how long the condition has held
	well     time.Time     // while firing: since when the condition is known not to hold, or zero
	waits    time.Time     // since when its notification has been waiting
	relapses int
}

// An ended alert is remembered for Timing.FlapWindow.
type ended struct {
	at       time.Time
	relapses int
}

type topic struct {
	rule  string
	state State
}

// A Tracker tracks conditions over time. It is deterministic: it does no I/O and reads no clock. It
// is not safe for concurrent use.
type Tracker struct {
	pace    Pace
	last    time.Time // time of the last step
	entries map[Key]*entry
	ended   map[Key]ended
	said    map[topic]time.Time
	leftOut int
}

// New returns a Tracker that resumes from told, the result of an earlier Tracker's Notified.
func New(pace Pace, told []Alert) *Tracker {
	t := &Tracker{pace: pace, entries: map[Key]*entry{}, ended: map[Key]ended{}, said: map[topic]time.Time{}}
	for _, a := range told[:min(len(told), Max)] {
		a.Unknown = true
		t.entries[a.Key] = &entry{Alert: a, phase: on}
	}
	return t
}

// Step takes all conditions that currently hold and returns the notices to send. It calls standing
// for each tracked condition that is not in holding. now must never decrease.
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
	case e.phase > on: // the resolution was never notified, so the alert simply continues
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

// dueNotices returns a notice for each topic whose delays have elapsed, and marks its alerts as
// notified.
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

// Active returns the alerts that have fired and are not resolved, sorted by key. It includes alerts
// that are not notified yet.
func (t *Tracker) On() []Alert {
	return t.list(func(e *entry) bool { return e.phase == due || e.phase == on })
}

// Notified returns the alerts whose firing was notified and whose end was not. The caller must
// persist them across restarts. The set changes only when Step returns a notice.
func (t *Tracker) Told() []Alert { return t.list(func(e *entry) bool { return e.phase >= on }) }

// Overflow returns how many conditions of the last step exceeded Max.
func (t *Tracker) LeftOut() int { return t.leftOut }
