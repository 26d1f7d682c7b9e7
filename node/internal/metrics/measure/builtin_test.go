package measure

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func write(t *testing.T, root string, files map[string]string) string {
	for name, text := range files {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text+"\n"), 0o644))
	}
	return root
}

var board = map[string]string{
	"proc/stat":                              "cpu  100 0 100 700 100 0 0 0 50 0\ncpu0 1 1 1 1 1 1 1 1 1 1",
	"proc/meminfo":                           "MemTotal:  4000 kB\nMemFree:  100 kB\nMemAvailable:  3000 kB",
	"proc/sys/kernel/osrelease":              "5.15.148-tegra",
	"usr/lib/os-release":                     "NAME=\"Ubuntu\"\nPRETTY_NAME=\"Ubuntu 22.04.5 LTS\"",
	"etc/nv_tegra_release":                   "# R36 (release), REVISION: 4.3, GCID: 1, BOARD: generic",
	"sys/firmware/devicetree/base/model":     "Jetson Orin Nano\x00",
	"sys/module/ext4/taint":                  "",
	"sys/module/nvidia/taint":                "OE",
	"sys/module/nvidia/version":              "540.4.0",
	"sys/module/lidar/taint":                 "O",
	"sys/module/lidar/srcversion":            "0123456789ABCDEF",
	"sys/class/thermal/thermal_zone0/temp":   "48500",
	"sys/class/thermal/thermal_zone1/temp":   "61250",
	"sys/class/thermal/thermal_zone2/temp":   "255000",
	"sys/class/thermal/thermal_zone3/temp":   "100000",
	"sys/class/thermal/thermal_zone3/type":   "PMIC-Die",
	"sys/class/power_supply/AC/type":         "Mains",
	"sys/class/power_supply/BAT0/type":       "Battery",
	"sys/class/power_supply/BAT0/capacity":   "80",
	"sys/class/power_supply/BAT1/type":       "Battery",
	"sys/class/power_supply/BAT1/charge_now": "1", "sys/class/power_supply/BAT1/charge_full": "2",
	"sys/class/power_supply/pad/type": "Battery", "sys/class/power_supply/pad/scope": "Device", "sys/class/power_supply/pad/capacity": "1",
}

func TestBuiltInMachineMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := write(t, t.TempDir(), board)
		m := start(t, Config{Root: root}, "app")
		require.NotContains(t, m.values(), cpuPercent, "since the boot is not now")
		write(t, root, map[string]string{"proc/stat": "cpu  120 0 110 760 110 0 0 0 70 0"})
		pass(DefaultEvery)
		got := m.values()
		require.Positive(t, got[diskFreeBytes])
		require.InDelta(t, 50, got[diskPercent], 50)
		delete(got, diskFreeBytes)
		delete(got, diskPercent)
		require.Equal(t, map[string]float64{cpuPercent: 30, memoryPercent: 25, temperature: 61.25, batteryPercent: 65, programRestarts: 0}, got)
		require.Equal(t, &Report{Format: format, Facts: map[string]string{
			"system": "Ubuntu 22.04.5 LTS", "kernel": "5.15.148-tegra", "hardware": "Jetson Orin Nano", "firmware": "R36 (release), REVISION: 4.3",
			"drivers": "lidar 01234567, nvidia 540.4.0",
		}}, m.report(Facts))

		m.feed(batteryPercent, 12)
		pass(time.Minute)
		require.Equal(t, 12.0, m.values()[batteryPercent], "the program knows better")

		for i := range 8 {
			m.feed(fmt.Sprint("path_error_", i), 0.123)
		}
		now, day := len(m.Report(time.Now(), Now).Encode()), len(m.Report(time.Now(), LastDay).Encode())
		t.Logf("15 metrics and 5 facts: %d bytes, with the first hour of a day %d", now, day)
		require.Less(t, now, 600)
	})
}

func TestUnavailableLinuxValuesAreOmitted(t *testing.T) {
	l := &linux{root: write(t, t.TempDir(), map[string]string{"proc/stat": "cpu x", "proc/meminfo": "MemTotal: 0 kB", "sys/class/power_supply/B/type": "Battery"})}
	require.Empty(t, l.values())
	require.Empty(t, l.facts())
	write(t, l.root, map[string]string{"sys/class/hwmon/hwmon0/temp1_input": "-5000"})
	require.Equal(t, map[string]float64{temperature: -5}, l.values())
	long := strings.Repeat("driver 1, ", 30)
	require.NotEqual(t, truncateFact(long+"a"), truncateFact(long+"b"))
	require.Len(t, truncateFact(long), maxFactBytes)
}

func TestRestartsCountPerReleaseForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Root: t.TempDir()}, "app", "nav-2")
		restarts := func(after time.Duration) []float64 {
			pass(after)
			v := m.values()
			return []float64{v[programRestarts], v["program_restarts_app"], v["program_restarts_nav_2"]}
		}
		for _, c := range []string{"app", "app", "nav-2"} {
			m.Exited(time.Now(), c)
		}
		require.Equal(t, []float64{3, 2, 1}, restarts(time.Minute))
		m.cfg.Series.SetRunning(time.Now(), "app", manifest.Sum([]byte("next")))
		require.Equal(t, []float64{1, 0, 1}, restarts(time.Minute))
		require.Equal(t, []float64{0, 0, 0}, restarts(time.Hour))
	})
}

func TestLastDayHasHourlyValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{})
		m.feed("m", 100)
		pass(2 * time.Hour)
		m.feed("m", 1, 2, 9)
		pass(22*time.Hour + 30*time.Minute)
		m.feed("m", 4)
		want := &Day{Count: 4, Min: 1, Median: 3, Max: 9}
		want.Hours[1], want.Hours[23] = new(float32(2)), new(float32(4))
		require.Equal(t, want, m.report(LastDay).Values[0].Day)
		require.Nil(t, m.report(Now).Values[0].Day)
	})
}

func TestAnotherMembersReportIsNotTrusted(t *testing.T) {
	for name, r := range map[string]Report{
		"no number":    {Values: []Value{{Name: "m", Value: math.NaN()}}},
		"a day of it":  {Values: []Value{{Name: "m", Day: &Day{Max: float32(math.Inf(1))}}}},
		"a name":       {Values: []Value{{Name: "\x1b[2J"}}},
		"a fact's too": {Facts: map[string]string{"\x1b[2J": ""}},
		"too many":     {Faults: make([]Problem, maxTroubles+1)},
	} {
		r.Format = format
		_, err := ParseReport(r.Encode())
		require.Error(t, err, name)
	}
	r, err := ParseReport((&Report{Format: format, Facts: map[string]string{"kernel": "6\x1b[2J"}, Breaches: []Problem{{Name: "\a", Text: "a\nb"}}}).Encode())
	require.NoError(t, err)
	require.Equal(t, &Report{Format: format, Facts: map[string]string{"kernel": `6\x1b[2J`}, Breaches: []Problem{{Name: `\x07`, Text: "a b"}}}, r)
	_, err = ParseReport((&Report{Format: format + 1}).Encode())
	require.ErrorIs(t, err, canonical.ErrFuture)
}

// These bytes are the released wire format, and must always remain readable.
func TestReleasedWireFormatStaysReadable(t *testing.T) {
	require.Equal(t, "\xa2\x00\x01\x01\x02", string(EncodeRequest(LastDay)))
	r, err := ParseReport([]byte("\xa4\x00\x01\x01\xa1\x61k\x61v\x02\x81\x84\x61m\xf9\x3c\x00\x05\xf6\x03\x81\x83\x61n\x61w\x07"))
	require.NoError(t, err)
	require.Equal(t, &Report{Format: 1, Facts: map[string]string{"k": "v"}, Values: []Value{{Name: "m", Value: 1, Age: 5}}, Breaches: []Problem{{Name: "n", Text: "w", Age: 7}}}, r)
}

func FuzzReport(f *testing.F) {
	f.Add((&Report{Format: format, Facts: map[string]string{"k": "v"}, Values: []Value{{Name: "m", Day: &Day{}}}, Faults: []Problem{{}}}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := ParseReport(data); err == nil {
			_, err = ParseReport(r.Encode())
			require.NoError(t, err)
		}
	})
}
