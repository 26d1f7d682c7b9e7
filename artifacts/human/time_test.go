package human

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

func TestTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	now := time.Date(2026, 11, 5, 16, 0, 0, 0, berlin)
	for text, want := range map[string]string{
		"3 June 14:32": "2026-06-03 12:32:00", "june 3rd, 2:32 pm": "2026-06-03 12:32:00", "14:32 3 Jun 2025": "2025-06-03 12:32:00",
		"3 June at 14:32:10": "2026-06-03 12:32:10", "28 December 9:05": "2025-12-28 08:05:00", "3.6.2026 14:32": "2026-06-03 12:32:00",
		"2026-06-03 14:32 UTC": "2026-06-03 14:32:00", "2026-06-03T14:32:00.5Z": "2026-06-03 14:32:00", "2026-06-03T14:32:00-04:00": "2026-06-03 18:32:00",
		"3 June 14:32 America/New_York": "2026-06-03 18:32:00", "2026-06-03 14:32:00 CEST": "2026-06-03 12:32:00", "25 October 2:30 +02:00": "2026-10-25 00:30:00",
		"14:32": "2026-11-05 13:32:00", "yesterday 23:10": "2026-11-04 22:10:00", "2h ago": "2026-11-05 13:00:00", "now": "2026-11-05 15:00:00",
		"Wed Jun  3 14:32:00 UTC 2020":                            "2020-06-03 14:32:00",
		"Wed 03 Jun 2020 02:32:00 PM UTC":                         "2020-06-03 14:32:00",
		"2020-06-03 16:32:00,123":                                 "2020-06-03 14:32:00",
		"2020/06/03 16:32":                                        "2020-06-03 14:32:00",
		"2020-06-03 15:32 UTC+1":                                  "2020-06-03 14:32:00",
		"2020-06-03 11:02 GMT -3:30":                              "2020-06-03 14:32:00",
		"Wed Jun 3 10:32:00 2020 -0400":                           "2020-06-03 14:32:00",
		"2020-06-03 10:32:00 -0400 EDT":                           "2020-06-03 14:32:00",
		"Wed Jun 03 2020 23:32:00 GMT+0900 (Japan Standard Time)": "2020-06-03 14:32:00",
		"20200603T143200Z":                                        "2020-06-03 14:32:00",
		"20200603-143200":                                         "2020-06-03 14:32:00",
		"[1591194720.25]":                                         "2020-06-03 14:32:00",
	} {
		got, err := Time(text, now)
		require.NoError(t, err, text)
		require.Equal(t, want, got.UTC().Format(time.DateTime), text)
	}
	for text, want := range map[string]string{
		"": "no time of day", "3 June": "no time of day", "25:00": "invalid time of day", "3/6/2026 14:32": "write 2026-06-03 or 2026-03-06", "31 June 14:32": "no valid date",
		"Thu 3 June 2020 14:32": "2020-06-03 is a Wednesday", "14:32 IST": "abbreviation IST", "14:325": "no time of day",
		"14:32 +01 +02": "two time zones", "14:32 UTC CET": "two time zones", "5M ago": "minutes or months",
		"25 October 2:30": "twice", "29 March 2:30": "put forward", "14:32 Mars/Olympus": "no valid date", "long ago": "",
	} {
		_, err := Time(text, now)
		require.ErrorContains(t, err, want, text)
	}
}

func TestDate(t *testing.T) {
	now := time.Date(2027, 10, 12, 23, 0, 0, 0, time.FixedZone("", -5*3600))
	for _, text := range []string{
		"2027-10-13", "2027/10/13", "13.10.2027", "13/10/2027", "10/13/2027", "Oct 13th, 2027",
		"Wednesday, 13 October 2027", "tomorrow", "2027-10-13T00:00:00Z",
	} {
		got, err := Date(text, now)
		require.NoError(t, err, text)
		require.Equal(t, time.Date(2027, 10, 13, 0, 0, 0, 0, time.UTC), got, text)
	}
	for _, text := range []string{"", "1/10/2027", "13 October", "27-10-13", "2027-02-30", "2027-10-13 12:00"} {
		_, err := Date(text, now)
		require.ErrorAs(t, err, new(*Error), text)
	}
}
