// Package window defines update windows: weekly periods of local time in which robots may switch
// releases.
//
// A Window carries the UTC offsets of its time zone. Evaluating it therefore needs no time zone
// database, and gives the same result on every machine. Only Parse reads the database.
package window

import (
	"errors"
	"slices"
	"strings"
	"time"
)

const (
	// maxPeriods bounds Window.Periods, maxOffsets Window.Offsets, and maxText Window.Text in bytes.
	// Sixteen changes of the offset cover eight years of daylight saving time.
	maxPeriods = 7
	maxOffsets = 17
	maxText    = 300
	// maxAbbreviation bounds Offset.Name in bytes, so that a time fits into a health report.
	maxAbbreviation = 6

	minutesPerDay = 24 * 60
	secondsPerDay = 60 * minutesPerDay
	everyDay      = 1<<7 - 1
)

// A Window is open whenever the wall clock of its time zone shows a time within one of its periods.
// A time that daylight saving skips does not occur, and a time that it repeats occurs twice. The zero
// value is always open. Other values must come from Parse or pass Check.
type Window struct {
	// Text is the window in the syntax of Parse.
	Text    string   `cbor:"0,keyasint" json:"text"`
	Periods []Period `cbor:"1,keyasint" json:"-"`
	// Offsets is sorted by time. The first also applies to all earlier times, and the last to all
	// later times.
	Offsets []Offset `cbor:"2,keyasint" json:"-"`
}

// A Period is a range of local time that starts on certain days of the week.
type Period struct {
	_    struct{} `cbor:",toarray"`
	Days uint8    // bit n stands for time.Weekday(n)
	// Start is in minutes after midnight. Minutes is the length on the wall clock, at most a day.
	Start, Minutes uint16
}

// An Offset is the difference between a time zone and UTC from a certain time on.
type Offset struct {
	_       struct{} `cbor:",toarray"`
	From    int64    // Unix seconds
	Seconds int32    // east of UTC
	Name    string   // such as CEST
}

// IsZero reports whether w is the window that is always open.
func (w Window) IsZero() bool { return w.Text == "" && len(w.Periods)+len(w.Offsets) == 0 }

// Check validates a window that was decoded.
func (w Window) Check() error {
	if w.IsZero() {
		return nil
	}
	bad := !printable(w.Text, maxText) || len(w.Periods) == 0 || len(w.Periods) > maxPeriods || len(w.Offsets) == 0 || len(w.Offsets) > maxOffsets
	for _, p := range w.Periods {
		bad = bad || p.Days == 0 || p.Days > everyDay || p.Start >= minutesPerDay || p.Minutes == 0 || p.Minutes > minutesPerDay
	}
	for i, o := range w.Offsets {
		bad = bad || o.Seconds <= -secondsPerDay || o.Seconds >= secondsPerDay || !printable(o.Name, maxAbbreviation) || i > 0 && o.From <= w.Offsets[i-1].From
	}
	if bad {
		return errors.New("the update window is malformed")
	}
	return nil
}

func printable(s string, limit int) bool {
	return s != "" && len(s) <= limit && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// Contains reports whether w is open at t.
func (w Window) Contains(t time.Time) bool { return w.Next(t).Equal(t) }

// Next returns the earliest time from t on at which w is open, in the window's time zone.
func (w Window) Next(t time.Time) time.Time {
	if w.IsZero() {
		return t
	}
	for i := w.offsetAt(t.Unix()); ; i++ {
		o := w.Offsets[i]
		if wait := w.secondsUntilOpen(t.Unix() + int64(o.Seconds)); wait > 0 {
			t = time.Unix(t.Unix()+wait, 0)
		}
		if i+1 == len(w.Offsets) || t.Unix() < w.Offsets[i+1].From {
			return t.In(time.FixedZone(o.Name, int(o.Seconds)))
		}
		t = time.Unix(w.Offsets[i+1].From, 0) // the clocks change first
	}
}

func (w Window) offsetAt(unix int64) int {
	if i := slices.IndexFunc(w.Offsets[1:], func(o Offset) bool { return o.From > unix }); i >= 0 {
		return i
	}
	return len(w.Offsets) - 1
}

// secondsUntilOpen returns how far a wall clock must advance to be within a period. The argument is
// the wall clock's time, in seconds since the start of 1970.
func (w Window) secondsUntilOpen(local int64) int64 {
	const week = 7 * secondsPerDay
	wait := int64(week)
	for _, p := range w.Periods {
		for day := range int64(7) {
			if p.Days&(1<<day) == 0 {
				continue
			}
			start := (day-int64(time.Thursday))*secondsPerDay + 60*int64(p.Start) // 1970 began on a Thursday
			since := ((local-start)%week + week) % week
			if since < 60*int64(p.Minutes) {
				return 0
			}
			wait = min(wait, week-since)
		}
	}
	return wait
}
