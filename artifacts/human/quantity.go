package human

import (
	"fmt"
	"math/big"
	"regexp"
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

// prefixes are the multipliers of bytes and bits, in lower case.
var prefixes = map[string]int64{
	"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
}

var (
	dataUnit  = regexp.MustCompile(`^([kKmMgGtT][iI]?)?((?i)b|bytes?|bits?|bps)?$`)
	perSecond = regexp.MustCompile(`(?i)^(/|per )\s*(s|sec|second)$`)
	// grouped matches a number whose point separates thousands in many languages.
	grouped = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)
)

// MaxBytes is the largest size that Bytes reads.
const MaxBytes = 1 << 62

// Bytes parses a size: 64MiB, 1.5GB, "200 KB" or a plain number of bytes. KB is 1000 bytes, and a
// fraction is rounded to the nearest byte. Ambiguous units such as 64M or 64mb are errors.
// All errors are of type *Error.
func Bytes(s string) (int64, error) {
	invalid := &Error{s, "is not a size", "64MiB, 500kB or a number of bytes"}
	a, err := parseAmount(s, invalid)
	switch {
	case err != nil:
		return 0, err
	case a.inBits:
		return 0, &Error{s, "may mean bits", "the size in bytes, such as 2MB"}
	case a.perSecond:
		return 0, &Error{s, "is a rate", "a size, such as " + a.number + a.prefix + "B"}
	}
	return a.count(8, invalid)
}

// Rate parses a transfer rate and returns bytes per second: 200KiB/s, 2Mbit/s, 2Mbps, or any size,
// because "/s" is optional. All errors are of type *Error.
func Rate(s string) (int64, error) {
	invalid := notARate(s)
	a, err := parseAmount(s, invalid)
	if err != nil {
		return 0, err
	}
	return a.count(8, invalid)
}

// BitRate is like Rate, but returns bits per second. Any number other than 0 needs a unit.
func BitRate(s string) (int64, error) {
	invalid := notARate(s)
	a, err := parseAmount(s, invalid)
	if err != nil {
		return 0, err
	}
	if a.bare && a.bits.Sign() != 0 {
		return 0, invalid
	}
	return a.count(1, invalid)
}

func notARate(s string) *Error { return &Error{s, "is not a rate", "2Mbit/s, 250kbit/s or 200KiB/s"} }

// MissingUnit detects a size or rate whose unit was probably forgotten. If s is a number without a
// unit that is greater than 0 and smaller than the parameter least, in bytes, it returns an *Error.
// For any other text, including "200B", it returns nil.
func MissingUnit(s string, least int64) error {
	a, err := parseAmount(s, &Error{})
	if err != nil || !a.bare || a.bits.Sign() == 0 || a.bits.Cmp(big.NewRat(8*least, 1)) >= 0 {
		return nil
	}
	return &Error{s, "has no unit, so it means only " + a.number + " bytes",
		fmt.Sprintf("the unit, such as %[1]sKiB, %[1]sMiB or %[1]sGiB", a.number)}
}

// An amount is a parsed size or rate.
type amount struct {
	number, prefix          string // as typed, for advice
	bits                    *big.Rat
	bare, inBits, perSecond bool
}

// parseAmount parses a size or a transfer rate. If s has a mistake that parseAmount recognises, the
// error describes that mistake. For any other malformed s, it returns the error given in the
// parameter invalid.
func parseAmount(s string, invalid *Error) (amount, error) {
	number, unit, rest := cutQuantity(Trim(s))
	number, clear := decimal(number)
	if !clear {
		return amount{}, &Error{s, commaWhy, "the number without a comma"}
	}
	m := dataUnit.FindStringSubmatch(unit)
	if m == nil || len(number) > maxDigits || rest != "" && !perSecond.MatchString(rest) {
		return amount{}, invalid
	}
	n, ok := new(big.Rat).SetString(number)
	prefix, base := m[1], m[2]
	switch {
	case !ok:
		return amount{}, invalid
	case len(prefix) == 1 && base == "":
		return amount{}, &Error{s, "has the ambiguous unit " + unit, fmt.Sprintf(
			"%[1]s%[2]sB (thousands) or %[1]s%[2]siB (times 1024)", number, strings.ToUpper(unit))}
	case len(prefix) == 1 && base == "b", base == "BPS", unit == "mbps", unit == "gbps":
		// tc reads mbps as bytes; most people mean bits.
		return amount{}, &Error{s, "may mean bits", "the size in bytes, such as 2MB"}
	case grouped.MatchString(number):
		return amount{}, groupedError(s, number, unit+rest)
	case prefix == "" && !n.IsInt():
		return amount{}, invalid
	}
	a := amount{
		number: number, prefix: prefix, bare: unit == "",
		inBits:    base == "bps" || strings.HasPrefix(strings.ToLower(base), "bit"),
		perSecond: rest != "" || strings.EqualFold(base, "bps"),
	}
	scale := prefixes[strings.ToLower(prefix)]
	if !a.inBits {
		scale *= 8
	}
	a.bits = n.Mul(n, big.NewRat(scale, 1))
	return a, nil
}

// groupedError returns the error for a number such as 1.500, in which the point may be a decimal
// point or a thousands separator. The error suggests an unambiguous spelling for each meaning.
func groupedError(s, number, unit string) error {
	fraction := strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
	if fraction == number {
		fraction += "0"
	}
	return &Error{s, "has a point that could be a decimal point or a thousands separator",
		strings.Replace(number, ".", "", 1) + unit + " or " + fraction + unit}
}

// count converts a to a whole number of units, where one unit has the given number of bits. It
// never rounds a nonzero amount to 0, because 0 often means "unlimited".
func (a amount) count(bits int64, invalid *Error) (int64, error) {
	rounded := new(big.Rat).Quo(a.bits, big.NewRat(bits, 1)).FloatString(0)
	n, err := strconv.ParseInt(rounded, 10, 64)
	if err != nil || n > MaxBytes || n == 0 && a.bits.Sign() != 0 {
		return 0, invalid
	}
	return n, nil
}

var binaryUnits = []struct {
	name  string
	bytes int64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// FormatBytes formats a size for display, rounded to one decimal: "41.2 MiB".
func FormatBytes(n int64) string {
	for _, u := range binaryUnits {
		if n >= u.bytes {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(u.bytes), u.name)
		}
	}
	return fmt.Sprintf("%d B", n)
}

// FormatBytesExact formats a size for a file, in the largest binary unit that divides it: "64MiB".
func FormatBytesExact(n int64) string {
	for _, u := range binaryUnits {
		if n > 0 && n%u.bytes == 0 {
			return fmt.Sprintf("%d%s", n/u.bytes, u.name)
		}
	}
	return fmt.Sprintf("%dB", n)
}
