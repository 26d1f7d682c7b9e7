package human

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	unixPattern    = regexp.MustCompile(`^@?(\d{10}(?:\.\d+)?)$`)
	isoPattern     = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt_]`)
	compactPattern = regexp.MustCompile(`^(\d{4})(\d\d)(\d\d)[Tt](\d\d)(\d\d)(\d\d)`)
	// stampPattern matches the UTC time in the names of the files that Starling writes.
	stampPattern = regexp.MustCompile(`^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)$`)
	clockPattern = regexp.MustCompile(
		`(?i)(?:^|[ ,])(?:at )?(\d{1,2}:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?([ap]m)\b)?(\D.*|)$`)
	offsetPattern = regexp.MustCompile(`(?i)^(?:UTC|GMT)?([+-])(0?\d|1[0-4])(?::?([0-5]\d))?$`)
	abbreviation  = regexp.MustCompile(`^[A-Z]{2,4}T$|^(MSK|WIB|WITA|MES?Z|ChST)$`)
	spacedOffset  = regexp.MustCompile(`(?i)\b(UTC|GMT) ([+-])`)
	zoneComment   = regexp.MustCompile(`(\d) \([A-Za-z ]+\)$`) // +0200 (Central European Time)
)

// Time parses a point in time. It accepts the forms that people type, and the forms that Starling,
// date(1) and common log formats print. If s has no time zone, the zone of the parameter now
// applies. A date without a year means its latest occurrence that is not after now. Ambiguous input
// is an error. All errors are of type *Error.
func Time(s string, now time.Time) (time.Time, error) {
	text := strings.Join(strings.Fields(strings.Trim(Trim(s), "[]")), " ")
	if strings.EqualFold(text, "now") {
		return now, nil
	}
	if strings.HasSuffix(strings.ToLower(text), " ago") {
		d, err := Duration(text[:len(text)-len(" ago")])
		return now.Add(-d), err
	}
	if m := unixPattern.FindStringSubmatch(text); m != nil {
		d, err := Duration(m[1] + "s")
		return time.Unix(0, int64(d)).In(now.Location()), err
	}
	text = isoPattern.ReplaceAllString(text, "$1 ")
	text = compactPattern.ReplaceAllString(text, "$1-$2-$3 $4:$5:$6")
	text = stampPattern.ReplaceAllString(text, "$1-$2-$3 $4:$5:$6 UTC")
	m := clockPattern.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, &Error{s, "has no time of day", "2026-06-03 14:32"}
	}
	layout := "15:04:05"[:2+3*strings.Count(m[1], ":")]
	if m[2] != "" {
		layout = "3" + layout[2:] + "PM"
	}
	clock, err := time.Parse(layout, m[1]+strings.ToUpper(m[2]))
	if err != nil {
		return time.Time{}, &Error{s, "has an invalid time of day", "14:32 or 2:32 pm"}
	}
	after, zone, err := cutZone(s, m[3], now)
	if err != nil {
		return time.Time{}, err
	}
	date, err := parseDate(s, strings.TrimSuffix(text, m[0])+" "+after, now.In(zone), true)
	if err != nil {
		return time.Time{}, err
	}
	t := time.Date(date.Year(), date.Month(), date.Day(),
		clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), zone)
	advice := "the time with a UTC offset, such as " + t.Format("-07:00")
	if t.Hour() != clock.Hour() || t.Minute() != clock.Minute() {
		return time.Time{}, &Error{s, "was skipped when clocks were put forward", advice}
	}
	for _, shift := range []time.Duration{-time.Hour, time.Hour} {
		if t.Add(shift).Format(time.DateTime) == t.Format(time.DateTime) {
			return time.Time{}, &Error{s, "occurred twice because clocks were put back", advice}
		}
	}
	return t, nil
}

// cutZone removes the time zone from text, the part of s after the time of day, and returns the
// remaining text and the zone. Zone abbreviations are not unique worldwide. An abbreviation that
// does not belong to the local zone or to UTC is therefore accepted only together with a numeric
// offset.
func cutZone(s, text string, now time.Time) (string, *time.Location, error) {
	text = zoneComment.ReplaceAllString(spacedOffset.ReplaceAllString(text, "$1$2"), "$1")
	var offset, named *time.Location
	var rest, names []string
	for word := range strings.FieldsSeq(text) {
		word = strings.Trim(word, "(),")
		if m := offsetPattern.FindStringSubmatch(word); m != nil {
			hours, _ := strconv.Atoi(m[1] + m[2]) // the pattern admits only digits
			minutes, _ := strconv.Atoi(m[1] + "0" + m[3])
			if offset != nil && offset.String() != offsetZone(hours, minutes).String() {
				return "", nil, &Error{s, "has two time zones", "only one"}
			}
			offset = offsetZone(hours, minutes)
		} else if zone := namedZone(word, now); zone != nil ||
			abbreviation.MatchString(word) && word != "OCT" {
			named, names = zone, append(names, word)
		} else {
			rest = append(rest, word)
		}
	}
	switch {
	case len(names) > 1:
		return "", nil, &Error{s, "has two time zones", "only one"}
	case len(names) == 1 && named == nil && offset == nil:
		return "", nil, &Error{s, "has the zone abbreviation " + names[0] + ", which is not this machine's time zone",
			"an offset such as +02:00, or a zone such as Europe/Berlin"}
	}
	return strings.Join(rest, " "), cmp.Or(offset, named, now.Location()), nil
}

func offsetZone(hours, minutes int) *time.Location {
	seconds := hours*3600 + minutes*60
	return time.FixedZone(time.Time{}.In(time.FixedZone("", seconds)).Format("-0700"), seconds)
}

// namedZone resolves UTC, a local abbreviation or an IANA name. It returns nil for other words.
func namedZone(word string, now time.Time) *time.Location {
	switch strings.ToUpper(word) {
	case "UTC", "GMT", "Z":
		return time.UTC
	}
	for months := 0; months < 12; months += 3 {
		if name, offset := now.AddDate(0, -months, 0).Zone(); name == word && name != "" {
			return time.FixedZone(name, offset)
		}
	}
	if strings.Contains(word, "/") {
		if zone, err := time.LoadLocation(word); err == nil {
			return zone
		}
	}
	return nil
}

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
