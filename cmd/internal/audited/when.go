package audited

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

var (
	clockPattern   = regexp.MustCompile(`(?i)(?:^|\s)(\d{1,2}:\d\d(?::\d\d(?:\.\d+)?)?)\s*([ap]m)?(?:\s|$)`)
	offsetPattern  = regexp.MustCompile(`(?i)(?:\s*(?:UTC|GMT))?\s*([+-]\d\d):?(\d\d)$`)
	isoPattern     = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt]`)
	ordinalPattern = regexp.MustCompile(`(?i)\b(\d{1,2})(?:st|nd|rd|th|\.)(\s|$)`)

	withYear    = []string{"2006-1-2", "2 January 2006", "2 Jan 2006", "January 2 2006", "Jan 2 2006", "2.1.2006"}
	withoutYear = []string{"2 January", "2 Jan", "January 2", "Jan 2"}
)

// When reads a past time as people type it. Without a zone it is in that of now; without a year it is the last
// such day. What could mean two times is refused.
func When(text string, now time.Time) (time.Time, error) {
	t, err := when(strings.Join(strings.Fields(strings.ReplaceAll(text, ",", " ")), " "), now)
	if err == nil && t.After(now) {
		err = fmt.Errorf("that is %s, which is yet to come; it is %s here", t.Format(fullStamp), now.Format(fullStamp))
	}
	return t, err
}

func when(text string, now time.Time) (time.Time, error) {
	if strings.EqualFold(text, "now") {
		return now, nil
	}
	if span, ok := strings.CutSuffix(strings.ToLower(text), " ago"); ok {
		d, err := human.Duration(span)
		return now.Add(-d), err
	}
	text, zone := cutZone(isoPattern.ReplaceAllString(text, "$1 "), now)
	m := clockPattern.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, fmt.Errorf("it has no time of day, such as 14:32")
	}
	layout := "15:04:05"[:2+3*strings.Count(m[1], ":")]
	if m[2] != "" {
		layout = "3" + layout[2:] + "PM"
	}
	clock, err := time.Parse(layout, m[1]+strings.ToUpper(m[2]))
	if err != nil {
		return time.Time{}, fmt.Errorf("%s is no time of day", strings.TrimSpace(m[0]))
	}
	on := func(day time.Time) time.Time {
		return time.Date(day.Year(), day.Month(), day.Day(), clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), zone)
	}
	day, err := dayOf(strings.TrimSuffix(strings.TrimSpace(strings.Replace(text, m[0], " ", 1)), " at"), now.In(zone))
	if err != nil {
		return time.Time{}, err
	}
	t := on(day)
	if t.Hour() != clock.Hour() || t.Minute() != clock.Minute() {
		return t, fmt.Errorf("clocks were put forward over that time")
	}
	if wall := t.Format(time.DateTime); t.Add(time.Hour).Format(time.DateTime) == wall || t.Add(-time.Hour).Format(time.DateTime) == wall {
		return t, fmt.Errorf("clocks were put back, and showed that time twice: add the offset, such as %s", t.Format("-07:00"))
	}
	return t, nil
}

// cutZone takes an offset or the name of a zone from the end.
func cutZone(text string, now time.Time) (string, *time.Location) {
	if m := offsetPattern.FindStringSubmatch(text); m != nil && strings.Contains(strings.TrimSuffix(text, m[0]), ":") {
		if t, err := time.Parse("-0700", m[1]+m[2]); err == nil {
			_, offset := t.Zone()
			return strings.TrimSuffix(text, m[0]), time.FixedZone("", offset)
		}
	}
	for _, utc := range []string{" UTC", " GMT", "Z"} {
		if n := len(text) - len(utc); n > 0 && strings.EqualFold(text[n:], utc) && text[n-1] <= '9' {
			return text[:n], time.UTC
		}
	}
	if i := strings.LastIndex(text, " "); i > 0 {
		for _, season := range []time.Time{now, now.AddDate(0, -6, 0)} { // as the sheet prints it
			if name, offset := season.Zone(); name == text[i+1:] {
				return text[:i], time.FixedZone(name, offset)
			}
		}
		if zone, err := time.LoadLocation(text[i+1:]); err == nil && strings.Contains(text[i+1:], "/") {
			return text[:i], zone
		}
	}
	return text, now.Location()
}

func dayOf(text string, now time.Time) (time.Time, error) {
	switch strings.ToLower(text) {
	case "", "today":
		return now, nil
	case "yesterday":
		return now.AddDate(0, 0, -1), nil
	}
	date := ordinalPattern.ReplaceAllString(text, "$1$2")
	for _, layout := range withYear {
		if t, err := time.Parse(layout, date); err == nil {
			return t, nil
		}
	}
	for _, layout := range withoutYear {
		for year := now.Year(); year >= now.Year()-4; year-- { // 29 February
			if t, err := time.Parse("2006 "+layout, fmt.Sprint(year, " ", date)); err == nil && (year < now.Year() || t.YearDay() <= now.YearDay()) {
				return t, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("%q is no day that can be read in one way only", text)
}
