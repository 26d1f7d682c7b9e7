package daemon

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// told calls f with a log function and returns the lines that were written.
func told(f func(say func(at time.Duration, l slog.Level, msg string, args ...any))) []string {
	var out bytes.Buffer
	h := newDedupHandler(newJournal(&out, slog.LevelInfo))
	began := time.Date(2026, 5, 1, 6, 0, 0, 0, time.UTC)
	f(func(at time.Duration, l slog.Level, msg string, args ...any) {
		r := slog.NewRecord(began.Add(at), l, msg, 0)
		r.Add(args...)
		if h.Enabled(context.Background(), l) {
			if err := h.Handle(context.Background(), r); err != nil {
				panic(err)
			}
		}
	})
	return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
}

func TestRepeatedWarningIsLoggedWithBackoff(t *testing.T) {
	slowtest.Skip(t)
	lines := told(func(say func(time.Duration, slog.Level, string, ...any)) {
		port := 30000
		for at := time.Duration(0); at < 21*24*time.Hour; at += 2 * time.Second {
			port++
			say(at, slog.LevelWarn, "no way to other machines, trying again", "err", fmt.Errorf("read 10.0.0.7:%d: no route to host", port))
		}
	})
	require.Len(t, lines, 24, "at first, after 10 minutes, an hour, six hours, and then once a day")
	require.Equal(t, "<4>no way to other machines, trying again: read 10.0.0.7:30001: no route to host", lines[0])
	require.Equal(t, "<4>no way to other machines, trying again: read 10.0.0.7:30301: no route to host  lasted=10m0s times=300", lines[1])
	require.Contains(t, lines[2], "lasted=1h0m0s times=1500")
	require.Contains(t, lines[3], "lasted=6h0m0s times=9000")
	require.Contains(t, lines[4], "lasted=30h0m0s times=43200")
}

func TestOnlyRepeatedMessagesAreSuppressed(t *testing.T) {
	for name, c := range map[string]struct {
		first, second []any
		level         slog.Level
		after         time.Duration
		lines         int
	}{
		"the same fault":            {[]any{"err", "exit 1"}, []any{"err", "exit 1"}, slog.LevelWarn, time.Second, 1},
		"another process":           {[]any{"pid", 812}, []any{"pid", 813}, slog.LevelError, time.Second, 1},
		"another cause":             {[]any{"err", "refused"}, []any{"err", "timeout"}, slog.LevelWarn, time.Second, 2},
		"another member":            {[]any{"member", 7}, []any{"member", 8}, slog.LevelWarn, time.Second, 2},
		"another release":           {[]any{"release", "1.1"}, []any{"release", "1.2"}, slog.LevelWarn, time.Second, 2},
		"the same after an evening": {[]any{"err", "x"}, []any{"err", "x"}, slog.LevelWarn, 3 * time.Hour, 2},
		"a state that changes":      {[]any{"phase", "trial"}, []any{"phase", "trial"}, slog.LevelInfo, time.Second, 2},
		"who is refused":            {[]any{"peer", "eb9a1b8a", "err", "not a member"}, []any{"peer", "eb9a1b8a", "err", "not a member"}, slog.LevelInfo, time.Second, 1},
		"a library's words":         {[]any{"text", "Suspect 7 has failed"}, []any{"text", "Suspect 8 has failed"}, slog.LevelInfo, time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			require.Len(t, told(func(say func(time.Duration, slog.Level, string, ...any)) {
				say(0, c.level, "it happened", c.first...)
				say(c.after, c.level, "it happened", c.second...)
			}), c.lines)
		})
	}
}

func TestWarningAfterAQuietPeriodIsLoggedAgain(t *testing.T) {
	lines := told(func(say func(time.Duration, slog.Level, string, ...any)) {
		say(0, slog.LevelWarn, "disk full")
		say(time.Minute, slog.LevelWarn, "disk full")
		say(4*time.Hour, slog.LevelWarn, "disk full")
	})
	require.Equal(t, []string{"<4>disk full", "<4>disk full"}, lines, "it has not lasted")
}

func TestDeduplicationIsPerComponent(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(newDedupHandler(newJournal(&out, slog.LevelInfo)))
	for range 3 {
		log.With("component", "nav").Warn("payload ended", "err", "exit status 3")
		log.With("component", "arm").Warn("payload ended", "err", "exit status 3")
	}
	require.Equal(t, "<4>payload ended: exit status 3  component=nav\n<4>payload ended: exit status 3  component=arm\n", out.String())
}

func TestRememberedFaultsAreBounded(t *testing.T) {
	k := &faults{of: map[string]*fault{}}
	now := time.Now()
	for i := range 3 * maxFaults {
		k.seen(fmt.Sprint(i), now.Add(time.Duration(i)*time.Second))
	}
	require.Len(t, k.of, maxFaults)
	_, _, tell := k.seen(fmt.Sprint(3*maxFaults-1), now.Add(3*maxFaults*time.Second))
	require.False(t, tell, "the newest is known")
}
