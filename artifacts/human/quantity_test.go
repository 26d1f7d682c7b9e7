package human

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "1h30m": 90 * time.Minute, "14d": 14 * day, "1d12h": 36 * time.Hour, "0": 0, "0s": 0, "500ms": 500 * time.Millisecond,
		"-2h": -2 * time.Hour, "-3d": -3 * day, "-1h30m": -90 * time.Minute, "+5s": 5 * time.Second, ".5h": 30 * time.Minute, "1.5h": 90 * time.Minute,
		"5s ": 5 * time.Second, " 5 s": 5 * time.Second, "5S": 5 * time.Second, "5\u00a0s": 5 * time.Second, "“5s”": 5 * time.Second, "５ｓ": 5 * time.Second,
		"30min": 30 * time.Minute, "30 Min.": 30 * time.Minute, "2 hours": 2 * time.Hour, "1 hour": time.Hour, "1 h 30 m": 90 * time.Minute, "1 h, 30 min": 90 * time.Minute,
		"90 secs": 90 * time.Second, "1,5 h": 90 * time.Minute, "2 weeks": 14 * day, "1 day 12 hours": 36 * time.Hour, "250 µs": 250 * time.Microsecond,
		"3 min 5 s": 185 * time.Second, "2 h 5 min": 125 * time.Minute, "1.5d": 36 * time.Hour, "1:30:05": 90*time.Minute + 5*time.Second, "010s": 10 * time.Second,
		"1.500s": 1500 * time.Millisecond, // Go's notation, in which a point never separates thousands
	} {
		got, err := Duration(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{
		"soon":            `"soon" is not a duration: write 30s, 6m, 1h30m or 14d`,
		"5":               `"5" has no unit: write 5s for seconds, 5m for minutes or 5h for hours`,
		"1h30":            `"1h30" has no unit: write 30s for seconds, 30m for minutes or 30h for hours`,
		"1:30":            `"1:30" may be minutes or hours: write 1m30s or 1h30m`,
		"5M":              `"5M" may be minutes or months: write 5m for minutes`,
		"1,500 ms":        `"1,500 ms" has a comma that could be a decimal comma or a thousands separator: write the number without a comma`,
		"1 month":         `is not a duration`,
		"":                `is not a duration`,
		"s":               `is not a duration`,
		"-":               `is not a duration`,
		"1-2h":            `is not a duration`,
		"1d-2h":           `is not a duration`,
		"-1d2h":           `is not a duration`,
		"0x":              `is not a duration`,
		"3s 4s":           `is not a duration`,
		"5 min 1 h":       `is not a duration`,
		"5s5":             `has no unit: write 5s for seconds`,
		"NaNs":            `is not a duration`,
		"999999999d":      `is not a duration`,
		"99999999h":       `is not a duration`,
		"100000d9999999h": `is not a duration`,
	} {
		_, err := Duration(text)
		require.ErrorContains(t, err, want, text)
		require.ErrorAs(t, err, new(*Error), text)
	}
}

func TestBytes(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "12": 12, "7B": 7, "64MiB": 64 << 20, "3GiB": 3 << 30, "2MB": 2e6, "50000": 50000, "500kB": 500e3,
		"1.5MiB": 1536 << 10, "1,5 GB": 1500e6, "0.3MiB": 314573, "010": 10, "010kB": 10e3, "2Gi": 2 << 30,
		"200KB": 200e3, "64 MB": 64e6, " 64\u00a0MB ": 64e6, "64mib": 64 << 20, "512 bytes": 512, "1TiB": 1 << 40, "“2MB”": 2e6, "4611686018427387904": MaxBytes,
	} {
		got, err := Bytes(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{
		"much":                `"much" is not a size: write 64MiB, 500kB or a number of bytes`,
		"64M":                 `"64M" has the ambiguous unit M: write 64MB (thousands) or 64MiB (times 1024)`,
		"64k":                 `"64k" has the ambiguous unit k: write 64KB (thousands) or 64KiB (times 1024)`,
		"64mb":                `"64mb" may mean bits: write the size in bytes, such as 2MB`,
		"2Mbit/s":             `may mean bits`,
		"2Mbps":               `may mean bits`,
		"200KiB/s":            `"200KiB/s" is a rate: write a size, such as 200KiB`,
		"1.500 MB":            `write 1500MB or 1.5MB`,
		"1.5":                 `is not a size`,
		"0x10":                `is not a size`,
		"0.0001kB":            `is not a size`,
		"1,000 B":             `has a comma that could be a decimal comma or a thousands separator`,
		"":                    `is not a size`,
		"-1":                  `is not a size`,
		"MiB":                 `is not a size`,
		"5 MB 3":              `is not a size`,
		"99999999999GiB":      `is not a size`,
		"4611686018427387905": `is not a size`,
	} {
		_, err := Bytes(text)
		require.ErrorContains(t, err, want, text)
		require.ErrorAs(t, err, new(*Error), text)
	}
}

func TestRate(t *testing.T) {
	for text, want := range map[string]int64{
		"200KiB/s": 200 << 10, "200KiB": 200 << 10, "1.5 MiB / sec": 1536 << 10, "0": 0, "2MBps": 2e6,
		"2Mbit/s": 250e3, "2 MBit/S": 250e3, "2Mbps": 250e3, "2mbit": 250e3, "1 MB per second": 1e6,
	} {
		got, err := Rate(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
		got, err = BitRate(text)
		require.NoError(t, err, text)
		require.Equal(t, 8*want, got, text)
	}
	for _, text := range []string{"", "2Mb/s", "2mbps", "2M/s", "2MB/min", "-1MB/s", "1bit/s"} {
		_, err := Rate(text)
		require.ErrorAs(t, err, new(*Error), text)
	}
	_, err := BitRate("9600")
	require.Error(t, err, "bits or bytes")
}

func TestMissingUnit(t *testing.T) {
	for _, text := range []string{"200", " 200 ", "200/s"} {
		require.ErrorContains(t, MissingUnit(text, 4096), "only 200 bytes: write the unit, such as 200KiB")
	}
	for _, text := range []string{"0", "4096", "200B", "1KiB", "85%", "off", ""} {
		require.NoError(t, MissingUnit(text, 4096), text)
	}
}

func TestPercentage(t *testing.T) {
	for text, want := range map[string]float64{"010%": 10, "2,5 %": 2.5, "+20%": 20, "−5％": -5} {
		got, err := Percentage(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"5", "%", "NaN%", "inf%", "0x1p2%", "1_0%", "1e999%", "1,500%"} {
		_, err := Percentage(text)
		require.ErrorAs(t, err, new(*Error), text)
	}
}

func TestPercent(t *testing.T) {
	for text, want := range map[string]string{"5%": "5", "2.5 %": "2.5", "2,5%": "2.5", " 100\u00a0% ": "100", "５％": "5", "x%": "x"} {
		got, err := Percent(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{"5": `"5" has no % sign: write a percentage such as 5%`, "0,125%": "has a comma that could be a decimal comma or a thousands separator: write the number with a decimal point", "": "has no %"} {
		_, err := Percent(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestWords(t *testing.T) {
	for text, want := range map[string]string{"LAN": "lan", " Error ": "error", "‘json’": "json", "ｌａｎ": "lan", "a b": "a b"} {
		require.Equal(t, want, Word(text))
	}
	for text, want := range map[string][2]bool{"True": {true, true}, "yes": {true, true}, "OFF": {false, true}, "no ": {false, true}, "1": {}, "": {}} {
		is, ok := Bool(text)
		require.Equal(t, want, [2]bool{is, ok}, text)
	}
	keys := []string{"min_healthy", "name"}
	for text, want := range map[string]string{"Min-Healthy": "min_healthy", "name": "name", "Name ": "name", "nam": ""} {
		require.Equal(t, want, Key(text, keys), text)
	}
}

// Any text that time.ParseDuration accepts has the same meaning for Duration.
func FuzzDuration(f *testing.F) {
	for _, s := range []string{"1h30m", "1.5s", "-2m", "1µs", "0", "1h1h", "3"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, err := Duration(s)
		want, bad := time.ParseDuration(s)
		if err != nil {
			require.Zero(t, got)
		} else if bad == nil {
			require.Equal(t, want, got, s)
		}
	})
}
