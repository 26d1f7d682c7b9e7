package audited

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

func TestWhen(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	now := time.Date(2026, 11, 5, 16, 0, 0, 0, berlin)
	for text, want := range map[string]string{
		"3 June 14:32": "2026-06-03 12:32:00", "june 3rd, 2:32 pm": "2026-06-03 12:32:00", "14:32 3 Jun 2025": "2025-06-03 12:32:00",
		"3 June at 14:32:10": "2026-06-03 12:32:10", "28 December 9:05": "2025-12-28 08:05:00", "3.6.2026 14:32": "2026-06-03 12:32:00",
		"2026-06-03 14:32 UTC": "2026-06-03 14:32:00", "2026-06-03T14:32:00.5Z": "2026-06-03 14:32:00", "2026-06-03T14:32:00-04:00": "2026-06-03 18:32:00",
		"3 June 14:32 America/New_York": "2026-06-03 18:32:00", "2026-06-03 14:32:00 CEST": "2026-06-03 12:32:00", "25 October 2:30 +02:00": "2026-10-25 00:30:00",
		"14:32": "2026-11-05 13:32:00", "yesterday 23:10": "2026-11-04 22:10:00", "2h ago": "2026-11-05 13:00:00", "now": "2026-11-05 15:00:00",
	} {
		got, err := When(text, now)
		require.NoError(t, err, text)
		require.Equal(t, want, got.UTC().Format(time.DateTime), text)
	}
	for text, want := range map[string]string{
		"": "no time of day", "3 June": "no time of day", "25:00": "25:00 is no time", "3/6/2026 14:32": "one way only", "31 June 14:32": "no day",
		"17:00": "yet to come", "25 October 2:30": "twice", "29 March 2:30": "put forward", "14:32 Mars/Olympus": "no day", "long ago": "",
	} {
		_, err := When(text, now)
		require.ErrorContains(t, err, want, text)
	}
}
