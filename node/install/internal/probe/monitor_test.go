package probe

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/installtypes"
)

// scripted is a prober whose result depends on the elapsed time.
type scripted func(since time.Duration) error

func (s scripted) at(begin time.Time) installtypes.Prober { return asked{s, begin} }

type asked struct {
	f     scripted
	begin time.Time
}

func (a asked) Probe(context.Context) error { return a.f(time.Since(a.begin)) }

func TestProbes(t *testing.T) {
	bad := errors.New("no answer")
	for name, c := range map[string]struct {
		start time.Duration
		f     scripted
		want  []string // the first results, with their times
	}{
		"well":                      {0, func(time.Duration) error { return nil }, []string{"0s ok", "2s ok", "4s ok"}},
		"fails three times":         {0, func(time.Duration) error { return bad }, []string{"4s probe web: no answer", "6s probe web: no answer"}},
		"time to come up":           {10 * time.Second, func(time.Duration) error { return bad }, []string{"14s probe web: no answer"}},
		"up early, then fails":      {time.Hour, func(d time.Duration) error { return map[bool]error{true: bad}[d > 0] }, []string{"0s ok", "6s probe web: no answer"}},
		"two failures are no three": {0, func(d time.Duration) error { return map[bool]error{true: bad}[d%(6*time.Second) != 0] }, []string{"0s ok", "6s ok", "12s ok"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				p, err := NewMonitor([]installtypes.Watch{{Name: "web", Prober: c.f.at(begin), StartAfter: c.start}})
				require.NoError(t, err)
				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan error, 1)
				go func() { done <- p.Run(ctx, nil, nil) }()
				for _, want := range c.want {
					r := <-p.Results()
					got := time.Since(begin).String() + " " + r.Reason
					if r.OK {
						got += "ok"
					}
					require.Equal(t, want, got)
				}
				cancel()
				require.NoError(t, <-done)
			})
		})
	}
}

// TestBriefProbeFailureIsInconclusive makes one of two probes fail briefly. That is neither success
// nor failure.
func TestBriefProbeFailureIsInconclusive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		limps := scripted(func(d time.Duration) error {
			if d < 3*time.Second {
				return errors.New("limps")
			}
			return nil
		})
		p, err := NewMonitor([]installtypes.Watch{
			{Name: "ok", Prober: scripted(func(time.Duration) error { return nil }).at(begin)},
			{Name: "limps", Prober: limps.at(begin)},
		})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx, nil, nil) }()
		r := <-p.Results()
		require.True(t, r.OK)
		require.Equal(t, 4*time.Second, time.Since(begin))
		cancel()
		require.NoError(t, <-done)
	})
	_, err := NewMonitor([]installtypes.Watch{{Name: "x", Prober: Func(nil)}, {Name: "x", Prober: Func(nil)}, {Name: "y"}})
	require.ErrorContains(t, err, `duplicate probe name "x"`)
	require.ErrorContains(t, err, `probe "y"`)
	synctest.Test(t, func(t *testing.T) {
		p, err := NewMonitor(nil)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx, nil, nil) }()
		require.True(t, (<-p.Results()).OK, "without probes a payload is well as long as it runs")
		cancel()
		require.NoError(t, <-done)
	})
}

func TestLongIntervalDoesNotDelayFirstSuccess(t *testing.T) {
	for upAfter, want := range map[time.Duration][]string{
		9 * time.Second: {"10s true", "31s true", "1m2s true"},
		time.Hour:       {"1m2s false"}, // the third scheduled check
	} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			starts := scripted(func(d time.Duration) error { return map[bool]error{true: errors.New("refused")}[d < upAfter] })
			p, err := NewMonitor([]installtypes.Watch{{Name: "web", Prober: starts.at(begin), Every: 31 * time.Second}})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- p.Run(ctx, nil, nil) }()
			for _, want := range want {
				r := <-p.Results()
				require.Equal(t, want, fmt.Sprint(time.Since(begin), " ", r.OK))
			}
			cancel()
			require.NoError(t, <-done)
		})
	}
}

type withAlarm struct {
	installtypes.Prober
	alarm chan struct{}
}

func (w withAlarm) Alarm() <-chan struct{} { return w.alarm }

func TestAnAlarmCausesACheckAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		fails := scripted(func(d time.Duration) error { return map[bool]error{true: errors.New("refused")}[d > 0] })
		prober := withAlarm{fails.at(begin), make(chan struct{})}
		p, err := NewMonitor([]installtypes.Watch{{Name: "app", Prober: prober, FailAfter: 1}})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx, nil, nil) }()
		require.True(t, (<-p.Results()).OK)
		time.AfterFunc(time.Second, func() { prober.alarm <- struct{}{} })
		require.False(t, (<-p.Results()).OK)
		require.Equal(t, time.Second, time.Since(begin))
		cancel()
		require.NoError(t, <-done)
	})
}

func TestProbeTimesOut(t *testing.T) {
	killed := Func(func(ctx context.Context) error { <-ctx.Done(); return errors.New("signal: killed") })
	require.EqualError(t, check(t.Context(), &installtypes.Watch{Prober: killed, Timeout: 50 * time.Millisecond}), "timed out after 50ms")
}
