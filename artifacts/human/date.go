package human

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	ordinalPattern = regexp.MustCompile(`\b(\d{1,2})(?:st|nd|rd|th|\.)( |$)`)
	weekdayPattern = regexp.MustCompile(`^(mon|tue|wed|thu|fri|sat|sun)(?:(?:s|nes|rs|ur)?day)?\.? `)

	dateLayouts = []string{
		"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2.1.2006", "2/1/2006", "1/2/2006",
		"2-1-2006", "1-2-2006", "2 January 2006", "2 Jan 2006", "2-Jan-2006", "January 2 2006", "Jan 2 2006",
	}
	yearlessLayouts = []string{"2 January", "2 Jan", "January 2", "Jan 2"}
)

// Date parses a calendar day, such as 2027-10-01, "1 October 2027" or tomorrow, and returns its
// midnight in UTC. The year is required. All errors are of type *Error.
func Date(s string, now time.Time) (time.Time, error) {
	if strings.Contains(s, ":") {
		t, err := Time(s, now)
		if err != nil || t.Equal(midnight(t)) { // JSON output shows a day as its midnight
			return t.UTC(), err
		}
		return time.Time{}, &Error{s, "has a time of day", "only the day, " + t.Format(time.DateOnly)}
	}
	return parseDate(s, Trim(s), now, false)
}

func midnight(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC)
}

// parseDate parses text, the part of s that specifies a day. If recent is true, an empty text means
// today, and a date without a year means its latest occurrence up to now.
func parseDate(s, text string, now time.Time, recent bool) (time.Time, error) {
	today := midnight(now)
	text = strings.Join(strings.Fields(strings.ReplaceAll(strings.ToLower(text), ",", " ")), " ")
	switch {
	case text == "today", text == "" && recent:
		return today, nil
	case text == "yesterday":
		return today.AddDate(0, 0, -1), nil
	case text == "tomorrow":
		return today.AddDate(0, 0, 1), nil
	}
	weekday := weekdayPattern.FindStringSubmatch(text)
	text = ordinalPattern.ReplaceAllString(weekdayPattern.ReplaceAllString(text, ""), "$1$2")
	var readings []time.Time
	for _, layout := range dateLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			readings = append(readings, t)
		}
	}
	// 29 February may be four years ago.
	for year := now.Year(); recent && readings == nil && year >= now.Year()-4; year-- {
		for _, layout := range yearlessLayouts {
			t, err := time.Parse("2006 "+layout, fmt.Sprint(year, " ", text))
			if err == nil && !t.After(today) {
				readings = append(readings, t)
			}
		}
	}
	if readings == nil {
		return time.Time{}, &Error{s, "has no valid date", "year, month and day, such as " + today.Format(time.DateOnly)}
	}
	date, other := readings[0], readings[len(readings)-1]
	if !date.Equal(other) {
		return time.Time{}, &Error{s, "could be day/month or month/day",
			date.Format(time.DateOnly) + " or " + other.Format(time.DateOnly)}
	}
	if weekday != nil && !strings.EqualFold(weekday[1], date.Format("Mon")) {
		return time.Time{}, &Error{s, date.Format("has the wrong weekday (2006-01-02 is a Monday)"),
			"the date with its year and without a weekday"}
	}
	return date, nil
}
