package human

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// units maps the names of time units, in lower case and singular, to their length.
var units = map[string]time.Duration{
	"ns": time.Nanosecond, "nanosecond": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "microsecond": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond, "s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute, "h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": day, "day": day, "w": 7 * day, "wk": 7 * day, "week": 7 * day,
}

// maxDays is far above any realistic duration, and below the maximum of time.Duration.
const maxDays = 100_000

// stopwatch matches hours, minutes and seconds. With only two fields the units are ambiguous.
var stopwatch = regexp.MustCompile(`^(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`)

// Duration parses Go's notation, and also 14d, "2 hours", "1 h 30 min", 1,5h and 1:30:00. Any
// number other than 0 needs a unit. All errors are of type *Error.
func Duration(s string) (time.Duration, error) {
	none := &Error{s, "is not a duration", "30s, 6m, 1h30m or 14d"}
	text, negative := strings.CutPrefix(Trim(s), "-")
	rest := stopwatch.ReplaceAllString(text, "${1}h${2}m${3}s")
	var sum time.Duration
	for above := (maxDays + 1) * day; ; {
		if d, err := time.ParseDuration(rest); err == nil && above >= day { // the part after any days is in Go's notation
			if d < 0 || sum+d < sum || negative && sum > 0 { // -1d2h is ambiguous
				return 0, none
			}
			sum += d
			break
		}
		var number, unit string
		number, unit, rest = cutQuantity(rest)
		d, size, err := parseTerm(s, number, unit, rest)
		if err != nil {
			return 0, err
		}
		if size == 0 || size >= above || sum+d < sum || negative && size >= day && rest != "" {
			return 0, none
		}
		if sum, above = sum+d, size; rest == "" {
			break
		}
	}
	if negative {
		sum = -sum
	}
	return sum, nil
}

// parseTerm converts one term of the duration s, such as "30 min", to the duration d. The result
// size is the length of the term's unit, such as one minute. If the term is invalid, size is zero.
// err is non-nil only if the term is ambiguous.
func parseTerm(s, number, unit, rest string) (d, size time.Duration, err error) {
	number, clear := decimal(number)
	n, bad := strconv.ParseFloat(number, 64)
	small := strings.ToLower(unit)
	if size = units[small]; size == 0 {
		size = units[strings.TrimSuffix(small, "s")]
	}
	switch {
	case !clear:
		return 0, 0, &Error{s, commaWhy, "the number without a comma"}
	case bad != nil:
		return 0, 0, nil
	case unit == "" && strings.HasPrefix(rest, ":"):
		return 0, 0, &Error{s, "may be minutes or hours", "1m30s or 1h30m"}
	case unit == "" && rest == "":
		return 0, 0, &Error{s, "has no unit", fmt.Sprintf("%[1]ss for seconds, %[1]sm for minutes or %[1]sh for hours", number)}
	case unit == "M":
		return 0, 0, &Error{s, "may be minutes or months", number + "m for minutes"}
	case n*float64(size) > float64(maxDays*day):
		return 0, 0, nil
	case size >= day && n != math.Trunc(n) && grouped.MatchString(number):
		return 0, 0, groupedError(s, number, unit)
	}
	return time.Duration(math.Round(n * float64(size))), size, nil
}

// FormatDuration formats d exactly, without trailing zero units: 6m instead of 6m0s.
func FormatDuration(d time.Duration) string {
	s := d.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(s, zero) {
			s = s[:len(s)-2]
		}
	}
	return s
}

// FormatAge formats seconds in one unit, rounded down: 14s, 3m, 2h or 5d.
func FormatAge(seconds int64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 48*3600:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/86400)
}

// A Flag is a duration on a command line. (*Flag)(&timeout) implements the Value interface of
// packages flag and pflag.
type Flag time.Duration

// Set parses s with Duration.
func (f *Flag) Set(s string) error {
	d, err := Duration(s)
	if err == nil {
		*f = Flag(d)
	}
	return err
}

// String returns the duration in Go's notation. It returns "0" for zero, so that usage texts show
// no default.
func (f *Flag) String() string {
	if *f == 0 {
		return "0"
	}
	return time.Duration(*f).String()
}

// Type returns the name of the type for usage texts.
func (f *Flag) Type() string { return "duration" }
