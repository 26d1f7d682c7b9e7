package human

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// An Error says why a text is not what it should be, and what to write instead.
type Error struct {
	Text  string // as it was typed
	Why   string // follows the text: "is not a duration"
	Write string // follows "write": "30s or 6m"
}

func (e *Error) Error() string { return fmt.Sprintf("%q %s: write %s", e.Text, e.Why, e.Write) }

const commaWhy = "has a comma that may separate thousands"

// Percent reads "5%", "2.5 %" or "2,5%" and returns the number before the sign, with a point. The
// error is of type *Error; which numbers may be is the caller's to say.
func Percent(s string) (string, error) {
	number, ok := strings.CutSuffix(Trim(s), "%")
	if !ok {
		return "", &Error{s, "has no %", "a share such as 5%"}
	}
	if number, ok = decimal(strings.TrimSpace(number)); !ok {
		return "", &Error{s, commaWhy, "it with a point"}
	}
	return number, nil
}

// Percentage parses "5%", "2,5 %" or "-10%" and returns the number before the percent sign. The
// caller checks the range. All errors are of type *Error.
func Percentage(s string) (float64, error) {
	number, err := Percent(s)
	if err != nil {
		return 0, err
	}
	n, err := Number(number)
	if err != nil {
		return 0, &Error{s, "is not a percentage", "5% or 2.5%"}
	}
	return n, nil
}

// maxDigits bounds the length of a number that is converted with arbitrary precision.
const maxDigits = 64

// Number parses a finite decimal number: 80, -0.5, 2,5 or 1e-3. All errors are of type *Error.
func Number(s string) (float64, error) {
	number, clear := decimal(strings.Replace(Trim(s), "−", "-", 1))
	numeric := strings.Trim(number, "0123456789+-.,eE") == ""
	if numeric && !clear {
		return 0, &Error{s, commaWhy, "it with a point, or without"}
	}
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || !numeric {
		return 0, &Error{s, "is not a number", "80 or 0.5"}
	}
	return n, nil
}

// measure splits "30 min, 5 s" into "30", "min" and "5 s".
func measure(s string) (number, unit, rest string) {
	number, rest = leading(s, func(r rune) bool { return r >= '0' && r <= '9' || r == '.' || r == ',' })
	unit, rest = leading(strings.TrimSpace(rest), unicode.IsLetter)
	if len(unit) > 1 {
		rest = strings.TrimPrefix(rest, ".") // 5 min.
	}
	rest = strings.TrimSpace(rest)
	if next, ok := strings.CutPrefix(rest, ","); ok && unit != "" && next != "" {
		rest = strings.TrimSpace(next)
	}
	return number, unit, rest
}

// leading splits s behind the first runes that are in.
func leading(s string, in func(rune) bool) (head, rest string) {
	rest = strings.TrimLeftFunc(s, in)
	return s[:len(s)-len(rest)], rest
}

// decimal is a number with a point where there was a comma. That is not clear before three
// digits: 1,500 is a thousand and a half to some, and one and a half to others.
func decimal(number string) (string, bool) {
	whole, part, comma := strings.Cut(number, ",")
	if !comma {
		return number, true
	}
	return whole + "." + part, whole != "" && part != "" && len(part) != 3 && !strings.ContainsAny(part, ",.")
}
