package measure

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
)

// A machine is a Collector that runs in a synctest bubble.
type machine struct {
	Collector
	t     *testing.T
	notes chan string
}

func start(t *testing.T, cfg Config, components ...string) *machine {
	m := &machine{t: t, notes: make(chan string, 64)}
	var err error
	cfg.Disk, cfg.Log = t.TempDir(), slog.New(slog.DiscardHandler)
	cfg.Series, err = series.Open(filepath.Join(cfg.Disk, "metrics"))
	require.NoError(t, err)
	cfg.OnThreshold = func(component string, over bool, words string) {
		m.notes <- fmt.Sprint(component, " ", over, " ", words)
	}
	m.Open(cfg)
	m.run(func() error { return m.Run(t.Context(), func() []string { return components }) })
	return m
}

func (m *machine) run(f func() error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	m.t.Cleanup(func() { require.NoError(m.t, <-done) })
	synctest.Wait()
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// feed adds one value per second.
func (m *machine) feed(name string, values ...float64) {
	for _, v := range values {
		require.NoError(m.t, m.Add(time.Now(), name, v))
		pass(time.Second)
	}
}

func (m *machine) noted() (all []string) {
	for len(m.notes) > 0 {
		all = append(all, <-m.notes)
	}
	return all
}

// report returns the Report as another member receives it.
func (m *machine) report(d Detail) *Report {
	r, err := ParseReport(m.Report(time.Now(), d).Encode())
	require.NoError(m.t, err)
	return r
}

func (m *machine) values() map[string]float64 {
	out := map[string]float64{}
	for _, v := range m.report(Now).Values {
		out[v.Name] = v.Value
	}
	return out
}

// A release is a fake driver that provides a release's sources and thresholds.
type release struct {
	install.Driver
	m   install.Measures
	err error
}

func (r release) Measures() (install.Measures, error) { return r.m, r.err }

// program starts a release, and returns its probe, if any, and a stop function.
func (m *machine) program(r release) (probe func() error, stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	probes, read := m.Program(ctx, "app", r)
	m.run(read)
	if len(probes) > 0 {
		probe = func() error { return probes[0].Prober.Probe(ctx) }
	}
	return probe, func() { cancel(); synctest.Wait() }
}

func thresholds(all ...manifest.Threshold) install.Measures { return install.Measures{Thresholds: all} }

var hot = manifest.Threshold{Metric: "motor", Above: new(80.0), For: 3 * time.Second}

func TestThresholdBreachAndRecoveryAreReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Machine: thresholds(hot)})
		m.feed("motor", 90, 90, 90, 80, 90)
		m.feed("other", 90, 90, 90, 90, 90)
		m.feed("motor", 70)
		require.Empty(t, m.noted(), "no value came three seconds after another, with none between that was good")
		m.feed("motor", 90, 90, 90, 91, 92, 70, 93, 70)
		require.Equal(t, []string{" false motor is 91, above 80 for 3s"}, m.noted())
		require.Equal(t, []Problem{{Name: "motor above 80", Text: "motor was 93, above 80 for 3s", Age: 8}}, m.report(Now).Breaches)
		pass(5 * time.Second)
		require.Equal(t, []string{" true motor above 80 is resolved: motor is 70"}, m.noted())
		require.Empty(t, m.report(Now).Breaches)
	})
}

func TestThresholdWithoutValuesIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Machine: thresholds(hot)})
		require.Empty(t, m.report(Now).Faults)
		pass(2 * time.Minute)
		require.Contains(t, m.report(Now).Faults[0].Text, "no source provides motor")
		m.feed("motor", 1)
		require.Empty(t, m.report(Now).Faults)
	})
}

func TestInfinityBreachesItsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, Config{}), &file{text: `{"error": Infinity, "volts": -inf, "margin": inf}`}
		r := f.release()
		r.m.Thresholds = []manifest.Threshold{
			{Metric: "error", Above: new(1.0), Fails: true}, {Metric: "volts", Below: new(20.0)}, {Metric: "margin", Below: new(1.0)},
		}
		probe, _ := m.program(r)
		require.EqualError(t, probe(), "error is +Inf, above 1")
		require.Equal(t, []string{"app false error is +Inf, above 1", "app false volts is -Inf, below 20"}, m.noted())
		require.Equal(t, map[string]float64{"error": math.MaxFloat32, "volts": -math.MaxFloat32, "margin": math.MaxFloat32}, m.values())
		require.Empty(t, m.report(LastDay).Faults)

		f.set(`{"error": NaN}`, time.Time{}, nil)
		pass(10 * time.Second)
		require.Error(t, probe(), "NaN does not end a breach")
	})
}

func TestAGuardedMetricThatLosesItsValueIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, Config{Machine: thresholds(hot)}), &file{text: `{"motor": 50, "volts": 24}`}
		m.program(f.release())
		faults := func(text string, after time.Duration) []Problem {
			f.set(text, time.Time{}, nil)
			pass(after)
			return m.report(Now).Faults
		}
		require.Contains(t, faults(`{"motor": null, "volts": 24}`, time.Second)[0].Text, "motor has no value")
		require.Empty(t, faults(`{"motor": 50, "volts": 24}`, time.Second))
		require.Empty(t, faults(`{"volts": 24}`, time.Minute))
		require.Contains(t, faults(`{"volts": 24}`, time.Second)[0].Text, "motor is stale")

		pass(10 * time.Minute)
		m.feed("motor", 50)
		require.Empty(t, faults(`{"volts": 24}`, 20*time.Minute), "a program may send a metric rarely")
		require.NotEmpty(t, faults(`{"volts": 24}`, 20*time.Minute))
	})
}

func TestTrialIgnoresValuesOfThePreviousRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fails := hot
		fails.Fails = true
		m := start(t, Config{Machine: thresholds(fails)})
		m.feed("motor", 90, 90, 90, 90, 90) // values from the previous release
		probe, stop := m.program(release{})
		require.ErrorIs(t, probe(), install.ErrNotYet, "nothing is measured")
		m.feed("motor", 90, 90)
		require.ErrorIs(t, probe(), install.ErrNotYet, "it may yet cool down")
		m.feed("motor", 70)
		require.NoError(t, probe())
		m.feed("motor", 90, 90, 90)
		require.NoError(t, probe())
		m.feed("motor", 95)
		require.EqualError(t, probe(), "motor is 95, above 80 for 3s")
		stop()

		probe, _ = m.program(release{})
		pass(3 * DefaultEvery)
		require.NoError(t, probe(), "what is not measured fails nothing")
	})
}

func TestThresholdsEndWithTheirRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{})
		low := func() release { return release{m: thresholds(manifest.Threshold{Metric: "fix", Below: new(3.0)})} }
		probe, stop := m.program(low())
		require.Nil(t, probe, "it only alerts")
		m.feed("fix", 2)
		stop()
		_, stop = m.program(low())
		m.feed("fix", 2)
		require.Equal(t, []string{"app false fix is 2, below 3"}, m.noted(), "once, over a restart")
		require.Equal(t, "app/fix below 3", m.report(Now).Breaches[0].Name)
		stop()
		probe, _ = m.program(release{err: errors.New("damaged")})
		require.Equal(t, []string{"app true fix below 3 is resolved: the running release does not define this threshold"}, m.noted())
		require.EqualError(t, probe(), "damaged")
	})
}

// A file is a source whose contents a test sets.
type file struct {
	mu      sync.Mutex
	text    string
	written time.Time
	err     error
}

func (f *file) set(text string, written time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.text, f.written, f.err = text, written, err
}

func (f *file) release() release {
	return release{m: install.Measures{Every: time.Second, Sources: []install.Source{{
		Source: manifest.Source{Name: "nav", File: "nav.json", MaxAge: time.Minute},
		Read: func(context.Context) ([]byte, time.Time, error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			return []byte(f.text), f.written, f.err
		},
	}}}}
}

func TestFileIsSampledOncePerWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, Config{}), &file{}
		f.set(`{"error": 9}`, time.Now().Add(-time.Second), nil)
		m.program(f.release())
		pass(5 * time.Second)
		require.Empty(t, m.values(), "the release before wrote it")
		f.set(`{"error": 1}`, time.Now(), nil)
		pass(5 * time.Second)
		f.set(`{"error": 3}`, time.Now().Add(-time.Hour), nil) // the clock was set back
		pass(50 * time.Second)
		r := m.report(LastDay)
		require.Empty(t, r.Faults)
		require.Equal(t, []any{uint32(2), float32(1), float32(3)}, []any{r.Values[0].Day.Count, r.Values[0].Day.Min, r.Values[0].Day.Max})
		pass(20 * time.Second)
		require.Contains(t, m.report(Now).Faults[0].Text, "nav.json was last written 1m9s ago")
	})
}

func TestFailingSourceIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, Config{}), &file{err: errors.New("connection\x1b refused")}
		_, stop := m.program(f.release())
		pass(time.Second)
		require.Empty(t, m.report(Now).Faults, "the program may be coming up")
		pass(time.Second)
		require.Equal(t, []Problem{{Name: "app/nav", Text: `connection\x1b refused`, Age: 2}}, m.report(Now).Faults)
		f.set("7", time.Time{}, nil)
		pass(time.Second)
		require.Empty(t, m.report(Now).Faults)
		require.Equal(t, map[string]float64{"nav": 7}, m.values())
		f.set("{", time.Now(), nil)
		pass(4 * time.Second)
		require.Contains(t, m.report(Now).Faults[0].Text, "not a single JSON document", "though it is read once")
		stop()
		require.Empty(t, m.report(Now).Faults)
	})
}

func TestHangingSourceTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs := func(ctx context.Context) ([]byte, time.Time, error) { <-ctx.Done(); return nil, time.Time{}, ctx.Err() }
		m := start(t, Config{Machine: install.Measures{Sources: []install.Source{{Source: manifest.Source{Name: "slow"}, Read: hangs}}}})
		pass(time.Minute)
		require.Equal(t, "timed out after 5s", m.report(Now).Faults[0].Text)
	})
}
