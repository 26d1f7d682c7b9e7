package targets

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Tests in a synctest bubble start on Saturday, 2000-01-01 at 00:00 UTC.

func newWindows(t *testing.T, dir, own string) *Windows {
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "state", "app"), 0o700))
	return &Windows{Dir: statedir.Dir(dir), Programs: &programs.Set{}, Own: own, Log: slog.New(slog.DiscardHandler)}
}

// receive passes ws an order whose time differs from the local clock by skew, and returns the result
// of Check.
func receive(ws *Windows, skew time.Duration) string {
	v := &verified.View{Order: &order.Order{Time: time.Now().Add(skew).Unix()}, Learnt: time.Now()}
	ws.clock.observe(v)
	c, _ := ws.Check(v, "app")
	text := legacy.ReportText(c)
	if seen := legacy.ParseReport(text).Code; seen != c.Code {
		return fmt.Sprintf("%s has the text of %s", c.Code, seen)
	}
	return text
}

func TestBothWindowsApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ plan, own, want string }{
			{"22:00-05:00 UTC", "", ""},
			{"22:00-05:00 UTC", "00:00-02:00 Europe/Berlin", ""},
			{"22:00-05:00 UTC", "Mon 04:00-08:00 Europe/Berlin", "waiting for the update window, opens at Mon 2000-01-03 03:00 UTC"},
			{"Tue 04:00-05:00 UTC", "22:00-05:00 UTC", "waiting for the update window, opens at Tue 2000-01-04 04:00 UTC"},
			{"22:00-05:00 UTC", "05:00-22:00 UTC", "update window unusable: the plan's window and the robot's never overlap"},
		} {
			dir := t.TempDir()
			plan, err := window.Parse(c.plan, time.Now())
			require.NoError(t, err)
			newWindows(t, dir, c.own).remember("app", plan)
			require.Equal(t, c.want, receive(newWindows(t, dir, c.own), 0), "after a restart: %v", c)
		}
	})
}

func TestNextPlanReplacesADamagedWindow(t *testing.T) {
	dir := t.TempDir()
	ws := newWindows(t, dir, "")
	require.NoError(t, os.WriteFile(ws.path("app"), []byte(`"AAAA"`), 0o600))
	require.Equal(t, "update window unusable: cannot read state/app/window", receive(ws, 0))
	ws.remember("app", window.Window{})
	require.Empty(t, receive(newWindows(t, dir, ""), 0))
}

func TestWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Empty(t, receive(newWindows(t, t.TempDir(), ""), 3*time.Hour), "without a window, the clock does not matter")

		ws := newWindows(t, t.TempDir(), "00:00-24:00 UTC")
		require.Empty(t, receive(ws, 4*time.Minute))
		require.Equal(t, "update window unusable: the clock is 3h behind the swarm's time", receive(ws, 3*time.Hour))

		require.Empty(t, receive(ws, -9*time.Hour), "the order may be old")
		time.Sleep(2 * time.Minute)
		require.Empty(t, receive(ws, -2*time.Hour), "so may the next one")
		time.Sleep(2 * time.Minute)
		require.Equal(t, "update window unusable: the clock is 2h ahead of the swarm's time", receive(ws, -2*time.Hour))
		require.Empty(t, receive(ws, 0))

		ws.ClockSynchronized = func() bool { return false }
		require.Equal(t, "update window unusable: the clock is not synchronized", receive(ws, 0))
	})
}

func TestReportsQueryTheTimeServiceOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ws, queries := newWindows(t, t.TempDir(), ""), 0
		ws.ClockSynchronized = func() bool { queries++; return queries > 1 }
		v := &verified.View{Order: &order.Order{Time: time.Now().Unix()}, Learnt: time.Now()}
		for range 2 {
			require.Equal(t, "the clock is not synchronized", ws.recentClockProblem(v).Detail)
		}
		time.Sleep(windowRecheck)
		require.Empty(t, ws.recentClockProblem(v))
	})
}
