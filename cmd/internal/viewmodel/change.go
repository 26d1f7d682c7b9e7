package viewmodel

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// A Change is the difference between two consecutive frames. Recordings and the web page's stream
// consist of changes.
type Change struct {
	Time time.Time `json:"time"`
	// KeyFrame marks a key frame, which does not depend on a previous frame.
	KeyFrame bool      `json:"whole,omitempty"`
	Head     *Head     `json:"head,omitempty"`
	Members  []*Member `json:"members,omitempty"` // new or changed members
	Gone     []string  `json:"gone,omitempty"`
	// Events lists the events since the previous change. Forecast, if set, applies from this change
	// on.
	Events   []Event   `json:"events,omitempty"`
	Forecast *Forecast `json:"forecast,omitempty"`
}

// Diff returns the change from the previous frame (before) to f. If there is no previous frame, the
// change is a key frame, which holds the complete state.
func Diff(before, f *Frame) *Change {
	if before == nil {
		return &Change{Time: f.Time, KeyFrame: true, Head: f.Head, Members: f.Members}
	}
	c := &Change{Time: f.Time}
	if f.Head != before.Head {
		c.Head = f.Head
	}
	were := byName(before.Members)
	for _, m := range f.Members {
		if were[m.Name] != m {
			c.Members = append(c.Members, m)
		}
		delete(were, m.Name)
	}
	for _, m := range before.Members {
		if were[m.Name] != nil {
			c.Gone = append(c.Gone, m.Name)
		}
	}
	return c
}

// empty reports whether only the time has changed.
func (c *Change) empty() bool {
	return c.Head == nil && c.Forecast == nil && len(c.Members)+len(c.Gone)+len(c.Events) == 0
}

// Apply applies c to the previous frame, and returns the resulting frame. If c is a key frame, the
// previous frame may be nil.
func (c *Change) Apply(before *Frame) *Frame {
	if c.KeyFrame {
		return &Frame{Time: c.Time, Head: c.Head, Members: c.Members}
	}
	f := &Frame{Time: c.Time, Head: cmp.Or(c.Head, before.Head), Members: before.Members}
	if len(c.Members)+len(c.Gone) > 0 {
		changed := byName(c.Members)
		f.Members = slices.DeleteFunc(slices.Clone(before.Members), func(m *Member) bool { return changed[m.Name] != nil || slices.Contains(c.Gone, m.Name) })
		f.Members = append(f.Members, c.Members...)
		slices.SortStableFunc(f.Members, func(a, b *Member) int { return cmp.Compare(a.Index, b.Index) })
	}
	return f
}

// isArmRetry compares a program's old state (was) with its new state (is). It reports whether the
// robot has only moved between the staged and armed phases of the same release. A robot that is
// waiting for its turn to update does this every few seconds.
func isArmRetry(was, is *Program) bool {
	ready := func(p *Program) bool {
		return p.Mark != Failed && (p.PhaseValue() == member.Staged || p.PhaseValue() == member.Armed)
	}
	return ready(was) && ready(is) && was.Phase != is.Phase && was.Release == is.Release
}

// DeriveEvents derives timeline events from the differences between the previous frame and f. The
// previous frame may be nil.
func DeriveEvents(before, f *Frame) (out []Event) {
	if before == nil {
		return nil
	}
	emit := func(kind, name string, mark Mark, format string, args ...any) {
		out = append(out, Event{Time: f.Time, Kind: kind, Member: name, Mark: mark, Text: fmt.Sprintf(format, args...)})
	}
	was, is := before.Head, f.Head
	switch {
	case was.SeenBy == "":
	case is.StaleReason != "" && was.StaleReason == "":
		emit(KindGap, "", Offline, "no data from this time on: %s", is.StaleReason)
	case is.StaleReason == "" && was.StaleReason != "":
		emit(KindGap, "", Offline, "receiving data from %s after a gap of %s", is.SeenBy, formatSeconds(uint64(max(0, f.Time.Sub(was.StaleSince)/time.Second))))
	case is.SeenBy != was.SeenBy:
		emit(KindGap, "", Offline, "receiving data from %s instead of %s", is.SeenBy, was.SeenBy)
	}
	if is.Frozen && !was.Frozen {
		emit(KindFreeze, "", Failed, "updates are frozen: %s", cmp.Or(is.FreezeReason, "no reason was given"))
	} else if was.Frozen && !is.Frozen {
		emit(KindFreeze, "", Done, "the freeze was cleared")
	}
	were := byName(before.Members)
	for _, m := range f.Members {
		old := were[m.Name]
		switch {
		case old == m || old == nil && len(were) == 0:
			continue
		case old == nil:
			emit(KindPresence, m.Name, Idle, "%s has joined", m.Name)
		case m.Mark == Offline && old.Mark != Offline:
			emit(KindPresence, m.Name, Offline, "%s %s", m.Name, m.Text)
		case m.Mark != Offline && old.Mark == Offline:
			emit(KindPresence, m.Name, Idle, "%s is online", m.Name)
		}
		for _, p := range m.Programs {
			if q := old.Program(p.Component); q == nil || q.Text != p.Text && !isArmRetry(q, &p) {
				of := m.Name
				if len(m.Programs) > 1 {
					of += ", " + p.Component + ":"
				}
				emit(KindRobot, m.Name, p.Mark, "%s %s", of, p.Text)
			}
		}
	}
	return out
}
