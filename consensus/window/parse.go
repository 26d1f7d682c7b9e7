package window

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // many robots have no time zone database

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

const (
	example = `a window such as "Mon-Fri 22:00-05:00 Europe/Berlin"`
	// offsetYears limits the search for changes of a zone's offset.
	offsetYears = 10
)

var (
	// rangeMark matches a hyphen, a dash or the word "to", with the spaces around it.
	rangeMark = regexp.MustCompile(`\s*[-\x{2010}-\x{2015}\x{2212}]\s*|\s+(?i:to)\s+`)
	timeRange = regexp.MustCompile(`^(\d\d?):(\d\d)-(\d\d?):(\d\d)$`)
	// offsetOrAbbreviation matches the ways to write a zone that do not identify its rules.
	offsetOrAbbreviation = regexp.MustCompile(`^(?i:UTC|GMT)?[-+\x{2212}]\d|^(Z|[A-Z]{1,3}[DES]T|[A-Z]{2}SZ|MEZ)$|^(?i:local)$`)
	wordStart            = regexp.MustCompile(`(^|[/_-])[a-z]`)
	// spacedOffset matches the start of an offset such as "UTC + 2".
	spacedOffset = regexp.MustCompile(`\b((?i:UTC|GMT))\s*([-+\x{2212}])\s*(\d)`)
	// invertedZone matches the IANA names of fixed offsets, whose signs follow POSIX.
	invertedZone = regexp.MustCompile(`Etc/GMT[+-][1-9]\d?$`)
)

// Parse parses a window such as "Mon-Fri 22:00-05:00 Europe/Berlin": up to seven time ranges, and
// then a time zone. The days before a range are those on which it starts. A range without days has
// the days of the previous range, or else all days. The result has the zone's offsets from now on.
// All errors are of type *human.Error.
func Parse(text string, now time.Time) (Window, error) {
	w, err := parse(human.Trim(text), now)
	if err != nil {
		err.Text = text
		return Window{}, err
	}
	return w, nil
}

// Warning returns a warning if the time zone probably differs from the intended one, or "". Parse
// accepts such a zone, because existing plans and configurations may contain it.
func (w Window) Warning() string {
	zone := invertedZone.FindString(w.Text) // external text: the IANA name that ends the window's syntax
	if zone == "" || len(w.Offsets) == 0 {
		return ""
	}
	hours := w.Offsets[0].Seconds / 3600
	return fmt.Sprintf("the update window's time zone %s means UTC%+d, not UTC%+d, and has no daylight saving time; use a zone name such as Europe/Berlin", zone, hours, -hours)
}

func parse(text string, now time.Time) (Window, *human.Error) {
	words := splitWords(spacedOffset.ReplaceAllString(text, "$1$2$3"))
	if len(words) == 0 {
		return Window{}, &human.Error{Why: "is empty", Write: example}
	}
	name := words[len(words)-1]
	zone, zoneErr := loadZone(name)
	if zoneErr == nil || strings.Contains(name, "/") || offsetOrAbbreviation.MatchString(name) {
		text = strings.Join(words[:len(words)-1], " ")
	}
	periods, err := parsePeriods(splitWords(rangeMark.ReplaceAllString(text, "-")))
	if err != nil {
		return Window{}, err
	}
	if zoneErr != nil {
		return Window{}, zoneErr
	}
	parts := lists.Map(periods, Period.format)
	w := Window{Text: strings.Join(parts, ", ") + " " + zone.String(), Periods: periods, Offsets: offsetsOf(zone, now)}
	if w.Check() != nil {
		return Window{}, &human.Error{Why: "has a time zone that is not supported", Write: example}
	}
	return w, nil
}

func splitWords(text string) []string {
	return strings.Fields(strings.NewReplacer(",", " ", ";", " ").Replace(text))
}

func parsePeriods(words []string) (out []Period, _ *human.Error) {
	days, pending := uint8(everyDay), uint8(0)
	for i, word := range words {
		if word[0] < '0' || word[0] > '9' {
			more, ok := parseDays(strings.ToLower(word))
			if !ok {
				return nil, explainWord(word, words[i+1:])
			}
			pending |= more
			continue
		}
		p, err := parseTimes(word)
		if err != nil {
			return nil, err
		}
		if pending != 0 {
			days, pending = pending, 0
		}
		p.Days = days
		out = append(out, p)
	}
	switch {
	case pending != 0:
		return nil, &human.Error{Why: "has days that no time range follows", Write: "the days before their times, such as Sat-Sun 00:00-24:00"}
	case len(out) == 0:
		return nil, &human.Error{Why: "has no time range", Write: example}
	case len(out) > maxPeriods:
		return nil, &human.Error{Why: fmt.Sprintf("has %d time ranges", len(out)), Write: fmt.Sprintf("at most %d", maxPeriods)}
	}
	return out, nil
}

// explainWord returns the error for a word that is neither days nor a time range.
func explainWord(word string, following []string) *human.Error {
	if _, err := loadZone(word); err == nil || offsetOrAbbreviation.MatchString(word) {
		return &human.Error{Why: fmt.Sprintf("continues after the time zone %q", word), Write: "one time zone at the end, as in Mon-Fri 22:00-05:00 Europe/Berlin"}
	}
	if zone, err := loadZone(strings.Join(append([]string{word}, following...), "_")); err == nil {
		return &human.Error{Why: "has a space in the name of its time zone", Write: zone.String()}
	}
	return &human.Error{Why: fmt.Sprintf("has the unknown word %q", word), Write: "English days, 24-hour times and a time zone, such as Mon-Fri 22:00-05:00 Europe/Berlin"}
}

// parseDays parses "daily", a day, or a range of days, which may span the end of the week.
func parseDays(word string) (days uint8, ok bool) {
	if word == "daily" {
		return everyDay, true
	}
	from, to, isRange := strings.Cut(word, "-")
	if !isRange {
		to = from
	}
	first, last := dayOf(from), dayOf(to)
	if first < 0 || last < 0 {
		return 0, false
	}
	for d := first; d != last; d = (d + 1) % 7 {
		days |= 1 << d
	}
	return days | 1<<last, true
}

// dayOf returns the day whose name starts with word, which needs three letters, or -1.
func dayOf(word string) time.Weekday {
	for d := range time.Weekday(7) {
		if len(word) >= 3 && strings.HasPrefix(strings.ToLower(d.String()), word) {
			return d
		}
	}
	return -1
}

func parseTimes(word string) (Period, *human.Error) {
	invalid := &human.Error{Why: fmt.Sprintf("has the invalid time range %q", word), Write: "24-hour times from 00:00 to 24:00, such as 22:00-05:00"}
	m := timeRange.FindStringSubmatch(word)
	if m == nil {
		return Period{}, invalid
	}
	var n [4]int
	for i := range n {
		n[i], _ = strconv.Atoi(m[i+1]) // the pattern admits only digits
	}
	start, end := 60*n[0]+n[1], 60*n[2]+n[3]
	switch {
	case n[0] == 24 && n[1] == 0:
		return Period{}, &human.Error{Why: "has a time range that starts at 24:00", Write: "00:00 as the start, with the following day, such as Sat 00:00-05:00 for Friday night"}
	case n[1] > 59 || n[3] > 59 || start >= minutesPerDay || end > minutesPerDay:
		return Period{}, invalid
	case start == end:
		return Period{}, &human.Error{Why: "has a time range that starts and ends at the same time", Write: "different times, or 00:00-24:00 for a whole day"}
	case end < start:
		end += minutesPerDay
	}
	return Period{Start: uint16(start), Minutes: uint16(end - start)}, nil
}

// loadZone resolves UTC or an IANA name. There is no default zone, because laptops and robots are
// often set to different zones.
func loadZone(name string) (*time.Location, *human.Error) {
	const want = "a zone name such as Europe/Berlin or America/New_York, or UTC"
	switch {
	case strings.EqualFold(name, "UTC") || strings.EqualFold(name, "GMT"):
		return time.UTC, nil
	case strings.Contains(name, "/"):
		capitalised := wordStart.ReplaceAllStringFunc(strings.ToLower(name), strings.ToUpper)
		for _, spelling := range []string{name, capitalised} {
			if zone, err := time.LoadLocation(spelling); err == nil {
				return zone, nil
			}
		}
		return nil, &human.Error{Why: fmt.Sprintf("has the unknown time zone %q", name), Write: want}
	case offsetOrAbbreviation.MatchString(name):
		return nil, &human.Error{Why: fmt.Sprintf("has the time zone %q, which does not identify the rules for daylight saving time", name), Write: want}
	}
	return nil, &human.Error{Why: "does not end with a time zone", Write: want + ", after the times"}
}

// offsetsOf returns the zone's offset at now, and its next changes.
func offsetsOf(zone *time.Location, now time.Time) (out []Offset) {
	for t, limit := now.In(zone), now.AddDate(offsetYears, 0, 0); t.Before(limit) && len(out) < maxOffsets; {
		if name, seconds := t.Zone(); len(out) == 0 || out[len(out)-1].Seconds != int32(seconds) {
			out = append(out, Offset{From: t.Unix(), Seconds: int32(seconds), Name: name})
		}
		switch _, end := t.ZoneBounds(); {
		case end.IsZero():
			return out
		case end.After(t):
			t = end
		default: // on the last day of a leap year, ZoneBounds can return the start of that day
			t = t.Add(24 * time.Hour)
		}
	}
	return out
}

// format returns p in the syntax of Parse, such as "Mon-Wed,Sat 22:00-05:00".
func (p Period) format() string {
	has := func(day int) bool { return day <= 7 && p.Days&(1<<(day%7)) != 0 } // 1 is Monday, and 7 Sunday
	name := func(day int) string { return time.Weekday(day % 7).String()[:3] }
	var days []string
	for day := 1; day <= 7; day++ {
		if !has(day) {
			continue
		}
		text := name(day)
		if has(day + 1) {
			for has(day + 1) {
				day++
			}
			text += "-" + name(day)
		}
		days = append(days, text)
	}
	if p.Days == everyDay {
		days = []string{"daily"}
	}
	end := p.Start + p.Minutes
	if end > minutesPerDay {
		end -= minutesPerDay
	}
	return fmt.Sprintf("%s %02d:%02d-%02d:%02d", strings.Join(days, ","), p.Start/60, p.Start%60, end/60, end%60)
}
