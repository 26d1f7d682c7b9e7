package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// maxTraceValue bounds elapsed seconds, and coordinates in metres.
	maxTraceValue = 1e8
	// Seconds in this range, the years 1973 to 2096, are Unix times.
	minUnixTime, maxUnixTime = maxTraceValue, 4e9
	// unixEpochDay is 1970-01-01 as a spreadsheet's day number.
	unixEpochDay  = 25569
	secondsPerDay = 24 * 60 * 60
)

var (
	maybeThousands = regexp.MustCompile(`^[-+]?[1-9]\d{0,2},\d{3}$`)
	// spreadsheetError matches a first cell that is a formula error, in any language, or too narrow.
	spreadsheetError = regexp.MustCompile(`^(#(?:#{2,}|N/?[ABDV]|[¡¿]?[\p{Lu}\d/_.]+[!?]))[,;\t|]+[^,;|\s]`)
	timeOfDay        = regexp.MustCompile(`^\d\d?:`)
	minutesOnly      = regexp.MustCompile(`^\d\d?:\d\d([.,]\d+)?$`)
	errSeparators    = errors.New("the decimal mark is ambiguous: " +
		"save the file with decimal points and without thousands separators")

	// traceDay completes a time without a date or zone, independently of the machine's clock.
	traceDay = time.Date(2000, 12, 31, 23, 59, 59, 999_999_999, time.UTC)
)

// traceCells converts the cells of one file, and checks that they use one notation.
type traceCells struct {
	layout *traceLayout
	line   int // line number of the current row

	stamped, elapsed bool // kinds of time seen
	point, comma     bool // marks seen in numbers
	decimalComma     bool // some comma cannot be a thousands separator
	ambiguousLine    int  // the first line with a comma that can
}

func (c *traceCells) waypoint(row []string, line int) (id string, k Knot, err error) {
	l := c.layout
	c.line = line
	if l.header == nil && len(row) != 4 && len(row) != 5 {
		return "", k, fmt.Errorf("found %d columns: expected t,id,x,y or t,id,x,y,z", len(row))
	}
	if l.header != nil && len(row) > len(l.header) {
		return "", k, fmt.Errorf("the row has %d columns, but the header has %d: "+
			"name every column, and quote cells that contain %q", len(row), len(l.header), l.delimiter)
	}
	for _, column := range []traceColumn{l.t, l.id, l.x, l.y} {
		if column.in(row) == "" {
			return "", k, fmt.Errorf("column %d is empty: fill it in, or remove the row", column.number)
		}
	}
	at := l.t.in(row)
	if l.date.number > 0 && timeOfDay.MatchString(at) && !minutesOnly.MatchString(at) {
		if l.date.in(row) == "" {
			return "", k, fmt.Errorf("column %d is empty: give the date in each row", l.date.number)
		}
		at = l.date.in(row) + " " + at
	}
	if k.At, err = c.time(at); err != nil {
		return "", k, fmt.Errorf("column %d: %w", l.t.number, err)
	}
	if c.stamped && c.elapsed {
		return "", k, errors.New("the times mix timestamps and elapsed seconds: " +
			"use one kind, or name the unit in the header, as in t_ns")
	}
	var p [3]float64
	for i, column := range []traceColumn{l.x, l.y, l.z} {
		if p[i], err = c.number(cmp.Or(column.in(row), "0")); err != nil {
			return "", k, fmt.Errorf("column %d: %w", column.number, err)
		}
		if p[i] *= cmp.Or(column.scale, 1); math.Abs(p[i]) > maxTraceValue {
			return "", k, fmt.Errorf("column %d: %g is out of range: check its unit", column.number, p[i])
		}
	}
	return l.id.in(row), Knot{k.At, Point{p[0], p[1], p[2]}}, nil
}

// in returns the cell of row in column c, or "" if the row has no such cell.
func (c traceColumn) in(row []string) string {
	if c.number == 0 || c.number > len(row) {
		return ""
	}
	return row[c.number-1]
}

func (c *traceCells) number(text string) (float64, error) {
	c.point = c.point || strings.Contains(text, ".")
	if strings.Contains(text, ",") {
		c.comma = true
		if c.layout.delimiter != ';' && maybeThousands.MatchString(text) {
			c.ambiguousLine = cmp.Or(c.ambiguousLine, c.line)
		} else {
			c.decimalComma = true
		}
	}
	if c.point && c.comma {
		return 0, fmt.Errorf("%.40q: %w", text, errSeparators)
	}
	plain := strings.Replace(strings.Replace(text, ",", ".", 1), "\u2212", "-", 1)
	f, err := strconv.ParseFloat(plain, 64)
	if err != nil || math.IsNaN(f) {
		return 0, fmt.Errorf("%.40q is not a number", text)
	}
	return f, nil
}

// time parses a time cell. If the cell is a timestamp, it returns the time since 1970. Otherwise it
// returns the time since the start of the run.
func (c *traceCells) time(text string) (time.Duration, error) {
	if strings.Contains(text, ":") {
		c.stamped = true
		return parseTimestamp(text)
	}
	f, err := c.number(text)
	if err != nil {
		return 0, err
	}
	scale := c.layout.t.scale
	switch f *= cmp.Or(scale, 1); {
	case f < 0:
		return 0, fmt.Errorf("the time %g s is before the start of the run", f)
	case scale == secondsPerDay && f > unixEpochDay*secondsPerDay:
		f -= unixEpochDay * secondsPerDay
	case f <= maxTraceValue:
		c.elapsed = true
		return time.Duration(f * float64(time.Second)), nil
	}
	for i := 0; scale == 0 && i < 3 && f > maxUnixTime; i++ { // ms, µs or ns
		f /= 1000
	}
	if f < minUnixTime || f > maxUnixTime {
		return 0, fmt.Errorf("%.40q is not a Unix time: name its unit in the header, as in t_ns", text)
	}
	c.stamped = true
	return time.Duration(math.Round(f*1e6)) * time.Microsecond, nil
}

func parseTimestamp(text string) (time.Duration, error) {
	if minutesOnly.MatchString(text) {
		return 0, fmt.Errorf("the time %q could mean hh:mm or mm:ss: write hh:mm:ss", text)
	}
	t, err := time.Parse(time.RFC3339, text) // the common form, and much faster
	if err != nil {
		t, err = human.Time(text, traceDay)
	}
	if err == nil && (t.Unix() < 0 || t.Unix() > maxUnixTime) {
		err = fmt.Errorf("%.40q is outside the years 1970 to 2096", text)
	}
	return t.Sub(time.Unix(0, 0)), err
}

// hasSerialDates reports whether the times in a trace look like spreadsheet dates, which count days
// rather than seconds. It interprets the times as such dates, and reports true if they lie between
// the years 2009 and 2064 and span less than a week.
func hasSerialDates(trace Trace) bool {
	first, last := math.Inf(1), 0.0
	for _, track := range trace {
		first, last = min(first, track[0].At.Seconds()), max(last, track[len(track)-1].At.Seconds())
	}
	return 40_000 < first && first < last && last < min(first+7, 60_000)
}
