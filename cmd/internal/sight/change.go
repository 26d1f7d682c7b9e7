package sight

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A Change leads from one frame to the next. Recordings are made of them, and the page is sent them.
type Change struct {
	Time time.Time `json:"time"`
	// Whole says that it needs no frame before it.
	Whole   bool      `json:"whole,omitempty"`
	Head    *Head     `json:"head,omitempty"`
	Members []*Member `json:"members,omitempty"` // that are new, or have changed
	Gone    []string  `json:"gone,omitempty"`
	// Events have happened since the change before, and Forecast is known from here on.
	Events   []Event   `json:"events,omitempty"`
	Forecast *Forecast `json:"forecast,omitempty"`
}

// Diff is the change from before, which may be nil, to f.
func Diff(before, f *Frame) *Change {
	if before == nil {
		return &Change{Time: f.Time, Whole: true, Head: f.Head, Members: f.Members}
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

// empty reports whether nothing but the time has changed.
func (c *Change) empty() bool {
	return c.Head == nil && c.Forecast == nil && len(c.Members)+len(c.Gone)+len(c.Events) == 0
}

// Apply is the frame that c leads to from before, which may be nil if c is whole.
func (c *Change) Apply(before *Frame) *Frame {
	if c.Whole {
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

// asksAgain reports whether a robot has only gone from being ready to asking for its turn, or back: one that
// must wait does so every few seconds.
func asksAgain(was, is *Program) bool {
	ready := func(p *Program) bool { return p.Mark != Failed && (p.Phase == "staged" || p.Phase == "armed") }
	return ready(was) && ready(is) && was.Phase != is.Phase && was.Release == is.Release
}

// Happened are the events that are seen between two frames; before may be nil.
func Happened(before, f *Frame) (out []Event) {
	if before == nil {
		return nil
	}
	say := func(kind, member string, mark Mark, format string, args ...any) {
		out = append(out, Event{Time: f.Time, Kind: kind, Member: member, Mark: mark, Text: fmt.Sprintf(format, args...)})
	}
	was, is := before.Head, f.Head
	switch {
	case was.SeenBy == "":
	case is.Lost != "" && was.Lost == "":
		say(KindGap, "", Away, "nothing is seen from here on: %s", is.Lost)
	case is.Lost == "" && was.Lost != "":
		say(KindGap, "", Away, "seen again, by %s, after %s", is.SeenBy, spanWords(uint64(max(0, f.Time.Sub(was.LostAt)/time.Second))))
	case is.SeenBy != was.SeenBy:
		say(KindGap, "", Away, "seen by %s from here on, in place of %s", is.SeenBy, was.SeenBy)
	}
	if is.Frozen && !was.Frozen {
		say(KindFreeze, "", Failed, "updates are frozen: %s", cmp.Or(is.FreezeReason, "no reason was given"))
	} else if was.Frozen && !is.Frozen {
		say(KindFreeze, "", Done, "updates go on")
	}
	were := byName(before.Members)
	for _, m := range f.Members {
		old := were[m.Name]
		switch {
		case old == m || old == nil && len(were) == 0:
			continue
		case old == nil:
			say(KindPresence, m.Name, Idle, "%s has joined", m.Name)
		case m.Mark == Away && old.Mark != Away:
			say(KindPresence, m.Name, Away, "%s %s", m.Name, m.Text)
		case m.Mark != Away && old.Mark == Away:
			say(KindPresence, m.Name, Idle, "%s is there", m.Name)
		}
		for _, p := range m.Programs {
			if q := old.Program(p.Component); q == nil || q.Text != p.Text && !asksAgain(q, &p) {
				of := m.Name
				if len(m.Programs) > 1 {
					of += ", " + p.Component + ":"
				}
				say(KindRobot, m.Name, p.Mark, "%s %s", of, p.Text)
			}
		}
	}
	return out
}
