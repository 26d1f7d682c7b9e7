package human

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// An Error describes why a text is invalid and what to write instead.
type Error struct {
	Text  string // as it was typed
	Why   string // follows the text: "is not a duration"
	Write string // follows "write": "30s or 6m"
}

func (e *Error) Error() string { return fmt.Sprintf("%q %s: write %s", e.Text, e.Why, e.Write) }

const commaWhy = "has a comma that could be a decimal comma or a thousands separator"

// Percent parses "5%", "2.5 %" or "2,5%" and returns the text before the percent sign. A decimal
// comma is replaced with a point. The caller must check that the text is a valid number. All errors
// are of type *Error.
func Percent(s string) (string, error) {
	number, ok := strings.CutSuffix(Trim(s), "%")
	if !ok {
		return "", &Error{s, "has no % sign", "a percentage such as 5%"}
	}
	if number, ok = decimal(strings.TrimSpace(number)); !ok {
		return "", &Error{s, commaWhy, "the number with a decimal point"}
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
		return 0, &Error{s, commaWhy, "the number with a decimal point, or without the comma"}
	}
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || !numeric {
		return 0, &Error{s, "is not a number", "80 or 0.5"}
	}
	return n, nil
}

// cutQuantity splits "30 min, 5 s" into "30", "min" and "5 s".
func cutQuantity(s string) (number, unit, rest string) {
	number, rest = cutLeading(s, func(r rune) bool { return r >= '0' && r <= '9' || r == '.' || r == ',' })
	unit, rest = cutLeading(strings.TrimSpace(rest), unicode.IsLetter)
	if len(unit) > 1 {
		rest = strings.TrimPrefix(rest, ".") // 5 min.
	}
	rest = strings.TrimSpace(rest)
	if next, ok := strings.CutPrefix(rest, ","); ok && unit != "" && next != "" {
		rest = strings.TrimSpace(next)
	}
	return number, unit, rest
}

// cutLeading splits s after the longest prefix whose runes all satisfy the given predicate.
func cutLeading(s string, in func(rune) bool) (head, rest string) {
	rest = strings.TrimLeftFunc(s, in)
	return s[:len(s)-len(rest)], rest
}

// decimal replaces a decimal comma with a point, and reports whether the result is unambiguous. A
// comma before exactly three digits is ambiguous: 1,500 can mean 1500 or 1.5.
func decimal(number string) (string, bool) {
	whole, part, comma := strings.Cut(number, ",")
	if !comma {
		return number, true
	}
	return whole + "." + part, whole != "" && part != "" && len(part) != 3 && !strings.ContainsAny(part, ",.")
}
