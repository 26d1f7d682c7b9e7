package alertstate

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// Max limits the tracked conditions to four per member of the largest swarm. Further conditions
	// are counted, and tracked once there is capacity. Max also limits the remembered resolved
	// alerts.
	Max = 4096
	// maxFlaps limits how often Timing.ResolveAfter doubles.
	maxFlaps = 6
)

type phase int

const (
	pending   phase = iota // has not held long enough to fire
	due                    // has fired but is not notified yet; cannot be resolved before it is
	firing                 // has fired and was notified
	resolved               // is resolved but not notified yet
	unwatched              // is no longer monitored but not notified yet
)

// noticeState maps each phase that awaits a notification to the state to report.
var noticeState = map[phase]State{due: Begun, resolved: Over, unwatched: Dropped}

type entry struct {
	Alert
	phase        phase
	holds        bool          // whether the condition held in the last step
	held         time.Duration // while pending: how long the condition has held
	clearSince   time.Time     // while firing: since when the condition is known not to hold, or zero
	waitingSince time.Time     // since when its notification has been waiting
	flaps        int
}

// ended records an alert that has ended. The record is kept for Timing.FlapWindow, to detect an
// alert that fires and resolves repeatedly.
type ended struct {
	at    time.Time
	flaps int
}

type topic struct {
	rule  string
	state State
}

// A Tracker tracks conditions over time. It is deterministic: it does no I/O and reads no clock. It
// is not safe for concurrent use.
type Tracker struct {
	timing     Timing
	last       time.Time // time of the last step
	entries    map[Key]*entry
	ended      map[Key]ended
	lastNotice map[topic]time.Time
	overflow   int
}

// New returns a Tracker with the given timing. The parameter told lists the alerts for which
// notices were sent before a restart, as returned by the previous Tracker's Notified method. The
// new Tracker does not send those notices again.
func New(pace Timing, told []Alert) *Tracker {
	t := &Tracker{timing: pace, entries: map[Key]*entry{}, ended: map[Key]ended{}, lastNotice: map[topic]time.Time{}}
	for _, a := range told[:min(len(told), Max)] {
		a.Unknown = true
		t.entries[a.Key] = &entry{Alert: a, phase: firing}
	}
	return t
}

// Step advances the tracker to the time now, which must never decrease, and returns the notices to
// send. The parameter holding lists all conditions that are currently true. If a tracked condition
// is missing from that list, Step calls the function standing to find out why.
func (t *Tracker) Step(now time.Time, holding []Condition, standing func(Key) Evaluation) []Notice {
	seen := make(map[Key]bool, len(holding))
	t.overflow = 0
	for _, c := range holding {
		if !seen[c.Key] {
			seen[c.Key] = true
			t.observe(now, c)
		}
	}
	for k, e := range t.entries {
		if !seen[k] {
			t.observeAbsent(now, e, standing(k))
		}
	}
	maps.DeleteFunc(t.ended, func(_ Key, x ended) bool { return now.Sub(x.at) > t.timing.FlapWindow })
	t.last = now
	return t.dueNotices(now)
}

func (t *Tracker) observe(now time.Time, c Condition) {
	e := t.entries[c.Key]
	if e == nil {
		if len(t.entries) >= Max {
			t.overflow++
			return
		}
		e = &entry{Alert: Alert{Key: c.Key, Since: now}}
		if x, back := t.ended[c.Key]; back {
			e.flaps = min(x.flaps+1, maxFlaps)
		}
		t.entries[c.Key] = e
	}
	if e.holds {
		e.held += now.Sub(t.last)
	}
	e.Description, e.holds, e.Unknown, e.Passed, e.clearSince = c.Description, true, false, false, time.Time{}
	switch {
	case e.phase == pending && e.held >= c.For:
		e.phase, e.waitingSince = due, now
	case e.phase > firing: // the resolution was never notified, so the alert simply continues
		e.phase = firing
	}
}

func (t *Tracker) observeAbsent(now time.Time, e *entry, s Evaluation) {
	e.holds, e.Unknown, e.Passed = false, s == Unknown, s == Healthy
	switch {
	case s == Unknown:
		e.clearSince = time.Time{}
	case e.phase == pending, e.phase == due && s == Unwatched:
		delete(t.entries, e.Key)
	case e.phase == firing && s == Unwatched:
		e.phase, e.waitingSince = unwatched, now
	case e.phase == firing:
		if e.clearSince.IsZero() {
			e.clearSince = now
		}
		if now.Sub(e.clearSince) >= t.timing.ResolveAfter<<e.flaps {
			e.phase, e.waitingSince = resolved, now
		}
	}
}

// dueNotices returns a notice for each topic whose delays have elapsed, and marks its alerts as
// notified.
func (t *Tracker) dueNotices(now time.Time) (out []Notice) {
	ripe := map[topic]bool{}
	for _, e := range t.entries {
		about := topic{e.Rule, noticeState[e.phase]}
		said, before := t.lastNotice[about]
		if about.state != "" && now.Sub(e.waitingSince) >= t.timing.GroupWait && (!before || now.Sub(said) >= t.timing.MinInterval) {
			ripe[about] = true
		}
	}
	for about := range ripe {
		n := Notice{about.rule, about.state, t.list(func(e *entry) bool { return topic{e.Rule, noticeState[e.phase]} == about })}
		for _, a := range n.Alerts {
			e := t.entries[a.Key]
			if about.state == Begun {
				e.phase = firing
				continue
			}
			delete(t.entries, a.Key)
			if len(t.ended) < Max {
				t.ended[a.Key] = ended{now, e.flaps}
			}
		}
		t.lastNotice[about] = now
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
func (t *Tracker) Active() []Alert {
	return t.list(func(e *entry) bool { return e.phase == due || e.phase == firing })
}

// Notified returns the alerts that have been announced as firing but not yet as ended. The caller
// must persist these alerts across restarts. The set changes only when Step returns a notice.
func (t *Tracker) Notified() []Alert { return t.list(func(e *entry) bool { return e.phase >= firing }) }

// Overflow returns how many conditions the last Step could not track, because the limit Max was
// reached.
func (t *Tracker) Overflow() int { return t.overflow }
