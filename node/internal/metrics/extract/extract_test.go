package extract

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type values = map[string]float64

var noon = time.Unix(1_800_000_000, 0)

// exporter returns a Prometheus exporter's output after the given number of seconds.
func exporter(seconds int) []byte {
	return fmt.Appendf(nil, `# HELP error_meters How far from the path.
# TYPE error_meters gauge
error_meters{planner="local",note="a \"b\", c} d\\"} 0.25 1800000000000
error_meters{planner="global",} 7.5e-1
# TYPE replans_total counter
replans_total{planner="local"} %d
replans_total{planner="global"} %d
# TYPE used_wh counter
used_wh_total %d # {trace="x"} 1
driven_km %d
parked_km 5
# TYPE plan_seconds summary
plan_seconds{quantile="0.5"} NaN
plan_seconds{quantile="0.9"} 0.5
plan_seconds_sum %d
plan_seconds_count %d
job:load:avg -1
unwanted{ broken
# EOF
`, 100+2*seconds, 3*seconds, 40*seconds, 2*seconds, seconds, 4*seconds)
}

func TestPrometheusText(t *testing.T) {
	for what, want := range map[string]values{
		`error_meters{planner="local"}`:         {"m": 0.25},
		`error_meters{ planner != "local" }`:    {"m": 0.75},
		`error_meters{note="a \"b\", c} d\\"}`:  {"m": 0.25},
		`error_meters{note=""}`:                 {"m": 0.75},
		`avg(error_meters)`:                     {"m": 0.5},
		`min(error_*)`:                          {"m": 0.25},
		`max(error_meters) / 0.01`:              {"m": 75},
		`replans_total{planner="local"}`:        {"m": 2},
		`sum(replans_total)`:                    {"m": 5},
		`sum( rate( replans_total ) )`:          {"m": 5},
		`driven_km`:                             {"m": 20},
		`used_wh_total / rate(driven_km)`:       {"m": 20},
		`used_wh_total / rate(parked_km)`:       {},
		`plan_seconds_sum / plan_seconds_count`: {"m": 0.25},
		`plan_seconds{quantile="0.9"}`:          {"m": 0.5},
		`plan_seconds{quantile="0.5"}`:          {},
		`job:load:avg`:                          {"m": -1},
	} {
		p, err := New("nav", map[string]string{"m": what})
		require.NoError(t, err, what)
		_, err = p.Read(noon, exporter(0))
		require.NoError(t, err, what)
		got, err := p.Read(noon.Add(10*time.Second), exporter(10))
		require.NoError(t, err, what)
		require.Equal(t, want, got, what)
	}
}

func TestCounterResetSkipsOneRate(t *testing.T) {
	p, err := New("nav", map[string]string{"m": "sum(replans_total)"})
	require.NoError(t, err)
	for i, step := range []struct {
		seconds int
		want    values
	}{{50, values{}}, {51, values{"m": 5}}, {0, values{}}, {1, values{"m": 5}}} {
		got, err := p.Read(noon.Add(time.Duration(i)*time.Second), exporter(step.seconds))
		require.NoError(t, err)
		require.Equal(t, step.want, got, i)
	}
}

func TestAllNumbersAreReadWithoutPicks(t *testing.T) {
	for text, want := range map[string]values{
		"61.5\n":                 {"motor_left": 61.5},
		"a 1\r\nb{c=\"d\"} 2":    {"a": 1, "b": 2},
		"\ufeff{\"a\": 1}":       {"a": 1},
		`{"a": NaN, "NaN": -1}`:  {"NaN": -1},
		`{"a": null, "b": true}`: {"b": 1},
		`{"version": "1.5.0", "motors": [{"deg C": 60}, {"deg C": "70"}], "3d-fix": false}`: {"motors_0_deg_C": 60, "motors_1_deg_C": 70, "_3d_fix": 0},
	} {
		p, err := New("motor-left", nil)
		require.NoError(t, err)
		got, err := p.Read(noon, []byte(text))
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestFailedPickKeepsTheOtherValues(t *testing.T) {
	p, err := New("nav", map[string]string{"hottest": "max(motors.*.celsius)", "volts": "volts", "gone": "pose.x", "which": "motors.*.celsius"})
	require.NoError(t, err)
	got, err := p.Read(noon, []byte(`{"motors": {"left": {"celsius": 60}, "right": {"celsius": 70}}, "volts": "24.1"}`))
	require.Equal(t, values{"hottest": 70, "volts": 24.1}, got)
	require.ErrorContains(t, err, "the output has no value for pose.x")
	require.ErrorContains(t, err, "motors.*.celsius matches 2 series, such as motors.left.celsius: select one")
}

func TestNonFiniteValuesHideNoOthers(t *testing.T) {
	up, down, none := math.Inf(1), math.Inf(-1), math.NaN()
	for word, x := range map[string]float64{
		"NaN": none, "nan": none, "-nan": none, "-nan(ind)": none, ".nan": none, "-1.#IND00": none, "null": none, "None": none, "N/A": none,
		"inf": up, "+Inf": up, "INF": up, "Infinity": up, "1e999": up, ".inf": up, "-inf": down, "-Infinity": down, "-1e999": down, "-1.#INF": down,
	} {
		for _, format := range []string{"a %s\nb 2\n", `{"a":%s,"b":2}`, `{"a": "%s", "b": 2, "text": "nan, inf"}`, "%s\n"} {
			p, err := New("a", nil)
			require.NoError(t, err)
			text := fmt.Sprintf(format, word)
			got, err := p.Read(noon, []byte(text))
			require.NoError(t, err, text)
			want, null := values{"a": x}, []string(nil)
			if math.IsNaN(x) {
				want, null = values{}, []string{"a"}
			}
			if strings.Contains(format, "b") {
				want["b"] = 2
			}
			require.Equal(t, want, got, text)
			require.Equal(t, null, p.Null(), text)
		}
	}
}

func TestAggregatesAndRatesOfNonFiniteValues(t *testing.T) {
	p, err := New("nav", map[string]string{"max": "max(m.*)", "min": "min(m.*)", "avg": "avg(m.*)", "sum": "sum(m.*)", "rate": "sum(rate(m.*))"})
	require.NoError(t, err)
	inf := math.Inf(1)
	for i, step := range []struct {
		list string
		want values
	}{
		{"null, 2, 4", values{"max": 4, "min": 2, "avg": 3, "sum": 6}},
		{"-nan, 3, 5", values{"max": 5, "min": 3, "avg": 4, "sum": 8, "rate": 2}},
		{"1, 4, inf", values{"max": inf, "min": 1, "avg": inf, "sum": inf, "rate": inf}},
		{"1, 4, inf", values{"max": inf, "min": 1, "avg": inf, "sum": inf, "rate": inf}},
		{"null, null, null", values{}},
	} {
		got, err := p.Read(noon.Add(time.Duration(i)*time.Second), []byte(`{"m": [`+step.list+`]}`))
		require.NoError(t, err)
		require.Equal(t, step.want, got, step.list)
	}
	require.Equal(t, []string{"avg", "max", "min", "rate", "sum"}, p.Null())
}

func TestUnparsableOutputIsAnError(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                               "the output is empty",
		`{"a": 1`:                           "not a single JSON document",
		`{"a": 1}{"a": 2}`:                  "not a single JSON document",
		`{"a": "b"}`:                        "no number",
		"<html>":                            `line 1, "<html>"`,
		"a 1\nb 1,5":                        `line 2, "b 1,5"`,
		"a: 1":                              "line 1",
		"a{b=\"1\"} 1\na{b=\"2\"} 2":        "several values named a",
		strings.Repeat("a 1\n", 33):         "contains 33 numbers",
		strings.Repeat("a 1\n", 5000):       "more than 4096 series",
		"[" + strings.Repeat("1,", 200_000): "exceeds 256 KiB",
	} {
		p, err := New("nav", nil)
		require.NoError(t, err)
		got, err := p.Read(noon, []byte(text))
		require.ErrorContains(t, err, want)
		require.Empty(t, got, want)
	}
}

func TestInvalidPicksAreRejected(t *testing.T) {
	for what, want := range map[string]string{
		"": "missing metric name", "rate(a[5m])": "a [range] is not supported", "sum(a": "missing closing parenthesis", "rate(sum(a))": "sum() is not allowed",
		"a{b=c}": "labels must have the form", `a{b=~"c"}`: "labels must have the form", "a / 0": "the divisor must be", "a + b": `unexpected "+ b"`, "a{": "labels must",
	} {
		require.ErrorContains(t, Check("m", what), want, what)
	}
	require.ErrorContains(t, Check("path error", "a"), "invalid metric name")
}

func FuzzRead(f *testing.F) {
	f.Add(`sum(rate(replans_total{planner!="x"})) / driven_km`, exporter(1))
	f.Add("max(a.*)", []byte(`{"a": [1, NaN, "2"]}`))
	f.Fuzz(func(t *testing.T, what string, data []byte) {
		for _, picks := range []map[string]string{nil, {"m": what}} {
			p, err := New("nav", picks)
			for i := 0; err == nil && i < 2; i++ {
				var got values
				got, err = p.Read(noon.Add(time.Duration(i)*time.Second), data)
				for _, v := range got {
					require.False(t, math.IsNaN(v))
				}
			}
		}
	})
}
