package human

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPrintedQuantitiesParse(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		n := random.Int64N(1<<random.IntN(32)) << random.IntN(31)
		size, err := Bytes(FormatBytesExact(n))
		require.NoError(t, err)
		require.Equal(t, n, size)

		size, err = Bytes(FormatBytes(n))
		require.NoError(t, err)
		require.InDelta(t, n, size, float64(min(n, 1<<30))/19, FormatBytes(n))
		rate, err := Rate(FormatBytes(n) + "/s")
		require.NoError(t, err)
		require.Equal(t, size, rate)

		for _, unit := range []time.Duration{1, time.Second, time.Minute, time.Hour} {
			want := time.Duration(n).Truncate(unit)
			got, err := Duration(FormatDuration(want))
			require.NoError(t, err)
			require.Equal(t, want, got)
		}

		want := random.NormFloat64() * 100
		got, err := Percentage(fmt.Sprintf("%+g %%", want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestPrintedTimesParse(t *testing.T) {
	layouts := []string{
		time.RFC3339, time.DateTime, time.UnixDate, time.RFC1123, time.RFC1123Z,
		"2006-01-02 15:04:05 MST", "2006-01-02 15:04", "Monday, 2006-01-02 15:04",
		"Mon 2 January 2006 15:04:05 MST (UTC-07:00)", "Jan 02 15:04:05", "Jan 2 15:04 MST",
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, name := range []string{
		"UTC", "Europe/Berlin", "Europe/London", "America/St_Johns", "America/Sao_Paulo", "Asia/Kathmandu",
	} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		for range 100 {
			// After 04:00, because a time near a clock change is ambiguous.
			want := time.Date(2025, 1, random.IntN(3000), 4, random.IntN(20*60), 0, 0, zone)
			now := want.AddDate(0, 0, random.IntN(300))
			for _, layout := range layouts {
				got, err := Time(want.Format(layout), now)
				require.NoError(t, err)
				require.WithinDuration(t, want, got, 0, want.Format(layout))
			}
			got, err := Date(want.Format(time.DateOnly), now)
			require.NoError(t, err)
			require.Equal(t, midnight(want), got)
		}
	}
}

// awkwardText returns a random string of characters that are special to some reader.
func awkwardText(random *rand.Rand) string {
	chars := strings.Split("ab0 ,;=:'\"\\$`*~#%!\n\t\x1b\xff\u202e\u00a0é，", "")
	var s strings.Builder
	for range random.IntN(8) {
		s.WriteString(chars[random.IntN(len(chars))])
	}
	return s.String()
}

func TestPrintedLabelsParse(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		want := map[string]string{}
		for i := range 1 + random.IntN(3) {
			want["k"+strconv.Itoa(i)] = awkwardText(random)
		}
		got, err := Labels(Printable(FormatLabels(want)))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestShellReadsQuotedWords(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	script, want := `printf '<%s>'`, ""
	for range 300 {
		word := awkwardText(random)
		quoted := ShellQuote(word)
		if !strings.Contains(word, "\n") {
			quoted = Printable(quoted)
		}
		script, want = script+" "+quoted, want+"<"+word+">"
	}
	sh := exec.Command("sh", "-c", script)
	sh.Dir = t.TempDir()
	got, err := sh.Output()
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}
