package window

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/human"
)

var today = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

var spellings = map[string]string{
	"Mon-Fri 22:00-05:00 Europe/Berlin":                    "Mon-Fri 22:00-05:00 Europe/Berlin",
	" “monday to FRIDAY 22:00 – 5:00\u00a0europe/berlin” ": "Mon-Fri 22:00-05:00 Europe/Berlin",
	"22:00-00:00 utc": "daily 22:00-24:00 UTC",
	"Fri-Mon, Wed 1:00-2:00 America/Port-au-Prince":           "Mon,Wed,Fri-Sun 01:00-02:00 America/Port-au-Prince",
	"Mon-Fri 12:00-13:00,22:00-05:00; SAT 0:00-24:00 Etc/UTC": "Mon-Fri 12:00-13:00, Mon-Fri 22:00-05:00, Sat 00:00-24:00 Etc/UTC",
}

func TestParse(t *testing.T) {
	for text, want := range spellings {
		w, err := Parse(text, today)
		require.NoError(t, err)
		require.Equal(t, want, w.Text)
	}
	for text, want := range map[string]string{
		" ":                            "is empty",
		"Mon-Fri 22:00-05:00":          "does not end with a time zone",
		"22:00-05:00 Europe/Berln":     `unknown time zone "Europe/Berln"`,
		"22:00-05:00 ../etc/passwd":    "unknown time zone",
		"22:00-05:00 CET":              "does not identify the rules",
		"22:00-05:00 +02:00":           "does not identify the rules",
		"22:00-05:00 Local":            "does not identify the rules",
		"22:00-05:00 Berlin":           `unknown word "Berlin"`,
		"Mo-Fr 22:00-05:00 UTC":        `unknown word "Mo-Fr"`,
		"10:00-11:00 pm UTC":           `unknown word "pm"`,
		"22-5 UTC":                     `invalid time range "22-5"`,
		"22:60-23:00 UTC":              "invalid time range",
		"24:00-01:00 UTC":              "starts at 24:00",
		"22:00-05:00 UTC +2":           `"UTC+2", which does not identify the rules`,
		"22:00-05:00 gmt − 02:00":      "does not identify the rules",
		"Asia/Tokyo 22:00-05:00":       `continues after the time zone "Asia/Tokyo"`,
		"CET 22:00-05:00":              `continues after the time zone "CET"`,
		"1:00-2:00 UTC, 3:00-4:00 UTC": `continues after the time zone "UTC"`,
		"1:00-2:00 America/New York":   "America/New_York",
		"22:00-24:01 UTC":              "invalid time range",
		"22:00-22:00 UTC":              "starts and ends at the same time",
		"22:00-05:00 Mon-Fri UTC":      "days that no time range follows",
		"Europe/Berlin":                "has no time range",
		"1:00-2:00 1:00-2:00 1:00-2:00 1:00-2:00 1:00-2:00 1:00-2:00 1:00-2:00 1:00-2:00 UTC": "has 8 time ranges",
	} {
		_, err := Parse(text, today)
		require.ErrorContains(t, err, want, text)
	}
}

func TestWarnsOfAnInvertedOffset(t *testing.T) {
	for zone, want := range map[string]string{"Etc/GMT+2": "means UTC-2, not UTC+2", "Etc/GMT-10": "means UTC+10, not UTC-10", "Etc/GMT+0": "", "Asia/Dubai": ""} {
		w, err := Parse("22:00-05:00 "+zone, today)
		require.NoError(t, err)
		require.Contains(t, w.Warning(), want)
		require.Equal(t, want == "", w.Warning() == "", zone)
	}
}

// In 2027, Berlin skips 02:00 to 03:00 on 28 March, and repeats that hour on 31 October.
func TestNext(t *testing.T) {
	for _, c := range []struct{ name, window, from, want string }{
		{"before the start", "Mon-Fri 22:00-05:00", "2027-01-04T21:59:59+01:00", "2027-01-04T22:00:00+01:00"},
		{"Friday's period ends on Saturday", "Mon-Fri 22:00-05:00", "2027-01-09T04:59:59+01:00", "2027-01-09T04:59:59+01:00"},
		{"the end is excluded", "Mon-Fri 22:00-05:00", "2027-01-09T05:00:00+01:00", "2027-01-11T22:00:00+01:00"},
		{"Monday morning belongs to Sunday", "Mon-Fri 22:00-05:00", "2027-01-11T01:00:00+01:00", "2027-01-11T22:00:00+01:00"},
		{"over the weekend of a change", "Mon-Fri 22:00-05:00", "2027-03-27T12:00:00+01:00", "2027-03-29T22:00:00+02:00"},
		{"a short night", "22:00-05:00", "2027-03-28T05:00:00+02:00", "2027-03-28T22:00:00+02:00"},
		{"a long night", "22:00-05:00", "2027-10-31T04:59:00+01:00", "2027-10-31T04:59:00+01:00"},
		{"a skipped start", "02:30-04:00", "2027-03-28T01:00:00+01:00", "2027-03-28T03:00:00+02:00"},
		{"a skipped period", "02:00-03:00", "2027-03-28T01:00:00+01:00", "2027-03-29T02:00:00+02:00"},
		{"a repeated period", "02:00-02:30", "2027-10-31T02:30:00+02:00", "2027-10-31T02:00:00+01:00"},
	} {
		w, err := Parse(c.window+" Europe/Berlin", today)
		require.NoError(t, err)
		from, err := time.Parse(time.RFC3339, c.from)
		require.NoError(t, err)
		require.Equal(t, c.want, w.Next(from).Format(time.RFC3339), c.name)
		require.Equal(t, c.from == c.want, w.Contains(from), c.name)
	}
	require.True(t, Window{}.Contains(today))
}

// The years include those in which the database has a rule instead of a list of changes.
func TestOffsetsAgreeWithTheDatabase(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/Santiago", "Australia/Lord_Howe", "Asia/Kathmandu"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		start := today.AddDate(8, 0, 0)
		w, err := Parse("Sat 22:00-03:00 "+name, start)
		require.NoError(t, err)
		for at := start; at.Before(start.AddDate(7, 0, 0)); at = at.Add(47 * time.Minute) {
			local := at.In(zone)
			if open := local.Weekday() == time.Saturday && local.Hour() >= 22 || local.Weekday() == time.Sunday && local.Hour() < 3; open != w.Contains(at) {
				t.Fatalf("%s at %s: want open = %t", w.Text, local, open)
			}
		}
	}
}

func TestCheck(t *testing.T) {
	for name, damage := range map[string]func(*Window){
		"no offsets":       func(w *Window) { w.Offsets = nil },
		"unsorted offsets": func(w *Window) { w.Offsets[1].From = 0 },
		"too many offsets": func(w *Window) { w.Offsets = append(w.Offsets, Offset{From: 1 << 40, Name: "UTC"}) },
		"no days":          func(w *Window) { w.Periods[0].Days = 0 },
		"no periods":       func(w *Window) { w.Periods = nil },
		"too many periods": func(w *Window) { w.Periods = slices.Repeat(w.Periods, maxPeriods+1) },
		"an eighth day":    func(w *Window) { w.Periods[0].Days = everyDay + 1 },
		"start at 24:00":   func(w *Window) { w.Periods[0].Start = minutesPerDay },
		"empty period":     func(w *Window) { w.Periods[0].Minutes = 0 },
		"long period":      func(w *Window) { w.Periods[0].Minutes = minutesPerDay + 1 },
		"a day behind":     func(w *Window) { w.Offsets[0].Seconds = -secondsPerDay },
		"a day ahead":      func(w *Window) { w.Offsets[0].Seconds = secondsPerDay },
		"long zone name":   func(w *Window) { w.Offsets[0].Name = "Central" },
		"no text":          func(w *Window) { w.Text = "" },
		"not ASCII":        func(w *Window) { w.Text += "\u202e" },
		"control code":     func(w *Window) { w.Text += "\x1b" },
	} {
		w, err := Parse("22:00-05:00 Europe/Berlin", today)
		require.NoError(t, err)
		damage(&w)
		require.Error(t, w.Check(), name)
	}
}

func FuzzParse(f *testing.F) {
	for text := range spellings {
		f.Add(text, uint32(today.Unix()))
	}
	f.Fuzz(func(t *testing.T, text string, unix uint32) {
		now := time.Unix(int64(unix), 0)
		w, err := Parse(text, now)
		if err != nil {
			require.IsType(t, &human.Error{}, err)
			return
		}
		again, err := Parse(w.Text, now)
		require.NoError(t, err)
		require.Equal(t, w, again)
		next := w.Next(now)
		require.True(t, w.Contains(next))
		require.WithinRange(t, next, now, now.AddDate(0, 0, 15))
	})
}
