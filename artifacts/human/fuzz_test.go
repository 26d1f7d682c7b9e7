package human

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// fuzzParser checks that parse returns either an *Error or a value that survives a round trip.
func fuzzParser[T any](f *testing.F, parse func(string) (T, error), format func(T) string, seeds ...string) {
	for _, seed := range seeds {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		value, err := parse(s)
		if err != nil {
			require.ErrorAs(t, err, new(*Error))
			return
		}
		again, err := parse(format(value))
		require.NoError(t, err)
		require.Equal(t, value, again)
	})
}

func withUnit[T any](unit string) func(T) string {
	return func(v T) string { return fmt.Sprint(v) + unit }
}

func FuzzBytes(f *testing.F)      { fuzzParser(f, Bytes, FormatBytesExact, "1,5 GiB", "010", "2M") }
func FuzzRate(f *testing.F)       { fuzzParser(f, Rate, withUnit[int64]("B/s"), "1.5MiB/s", "2Mbps") }
func FuzzBitRate(f *testing.F)    { fuzzParser(f, BitRate, withUnit[int64]("bit/s"), "2Mbit/s", "0") }
func FuzzNumber(f *testing.F)     { fuzzParser(f, Number, withUnit[float64](""), "-2,5", "1e-3") }
func FuzzPercentage(f *testing.F) { fuzzParser(f, Percentage, withUnit[float64]("%"), "+2,5 %") }

func FuzzLabels(f *testing.F) {
	parse := func(s string) (map[string]string, error) { return Labels(s) }
	fuzzParser(f, parse, FormatLabels, "a=b,c=d e", `a="b,c" d=`, "b\fc= a=")
}

var fuzzNow = time.Date(2026, 6, 5, 12, 0, 0, 0, time.UTC)

func FuzzTime(f *testing.F) {
	parse := func(s string) (string, error) {
		t, err := Time(s, fuzzNow)
		return t.Format(time.RFC3339Nano), err
	}
	fuzzParser(f, parse, withUnit[string](""), "Wed Jun 3 2:32:00,5 pm UTC+1 2020", "2h ago")
}

func FuzzDate(f *testing.F) {
	parse := func(s string) (string, error) {
		t, err := Date(s, fuzzNow)
		return t.Format(time.DateOnly), err
	}
	fuzzParser(f, parse, withUnit[string](""), "Oct 13th, 2027", "1/2/2027", "2027-10-13T00:00:00Z")
}

func FuzzPrintable(f *testing.F) {
	f.Add("é\x1b[2J\n\u009b\u202e\xff")
	f.Fuzz(func(t *testing.T, s string) {
		got := Printable(s)
		require.True(t, utf8.ValidString(got))
		require.False(t, strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsGraphic(r) }))
		require.Equal(t, got, Printable(got))
	})
}
