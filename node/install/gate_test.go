package install

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/update"
)

func TestGatePermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := NewGate(GatePermit, "")
		require.NoError(t, err)
		require.Equal(t, GateState{Mode: GatePermit, Reason: "no permit"}, g.State())
		require.NoError(t, g.Grant("nav", time.Minute))
		<-g.Changed()
		require.True(t, g.State().Open)
		require.Equal(t, time.Now().Add(time.Minute), g.State().Next)
		require.Equal(t, update.GateOpen{}, g.State().Event())
		time.Sleep(59 * time.Second) // virtual time
		require.NoError(t, g.Grant("nav", time.Minute))
		time.Sleep(59 * time.Second)
		require.True(t, g.State().Open)
		time.Sleep(time.Second)
		require.False(t, g.State().Open, "expiry closes")
		require.Equal(t, update.GateClosed{Reason: "no permit"}, g.State().Event())
		require.NoError(t, g.Grant("nav", time.Minute))
		require.NoError(t, g.Release("nav"))
		require.False(t, g.State().Open)
		require.ErrorIs(t, g.Hold("nav", time.Minute, ""), ErrGateMode)
		for _, err := range []error{g.Grant("", time.Minute), g.Grant("nav", 0), g.Grant("nav", MaxLease+1)} {
			require.ErrorIs(t, err, ErrLease)
		}
		for i := range MaxLeases {
			require.NoError(t, g.Grant(fmt.Sprintf("o%d", i), time.Minute))
		}
		require.ErrorIs(t, g.Grant("one-more", time.Minute), ErrLease)
		require.NoError(t, g.Grant("o3", time.Minute), "a renewal is no new one")
		time.Sleep(time.Minute)
		require.NoError(t, g.Grant("one-more", time.Minute), "who has expired holds no place")
	})
}

func TestGateHold(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hold")
	synctest.Test(t, func(t *testing.T) {
		g, err := NewGate(GateHold, path)
		require.NoError(t, err)
		require.True(t, g.State().Open)
		require.NoError(t, g.Hold("pilot", time.Minute, "airborne"))
		require.Equal(t, update.GateClosed{Hold: true, Reason: "held by pilot: airborne"}, g.State().Event())
		require.ErrorIs(t, g.Grant("pilot", time.Minute), ErrGateMode)

		again, err := NewGate(GateHold, path)
		require.NoError(t, err)
		require.False(t, again.State().Open, "a hold survives a restart")
		time.Sleep(time.Minute) // virtual time
		require.True(t, again.State().Open, "expiry opens")

		require.NoError(t, g.Hold("pilot", time.Minute, ""))
		require.NoError(t, g.Release("pilot"))
		again, err = NewGate(GateHold, path)
		require.NoError(t, err)
		require.True(t, again.State().Open)

		require.NoError(t, os.WriteFile(path, []byte("{torn"), 0o600))
		again, err = NewGate(GateHold, path)
		require.NoError(t, err)
		require.False(t, again.State().Open, "somebody may have held it")
		time.Sleep(corruptLeaseHold)
		require.True(t, again.State().Open)
	})
	_, err := NewGate(GateHold, "")
	require.Error(t, err)
	_, err = NewGate("ajar", "")
	require.Error(t, err)
	g, err := NewGate(GateNone, "")
	require.NoError(t, err)
	require.True(t, g.State().Open)
}

func TestRestartDoesNotExtendAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hold")
		open := func() *Gate {
			g, err := NewGate(GateHold, path)
			require.NoError(t, err)
			return g
		}
		run := func(g *Gate, d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			g.Run(ctx, slog.New(slog.DiscardHandler))
		}
		afterPowerCut := func(d time.Duration) []Lease {
			time.Sleep(d) // virtual time
			synctest.Wait()
			return open().State().Leases
		}

		g := open()
		go run(g, time.Hour)
		require.NoError(t, g.Hold("dock", 15*time.Second, ""))
		require.NoError(t, g.Hold("mission", 2*time.Hour, ""))
		require.Equal(t, []Lease{{Owner: "mission", Left: 2*time.Hour - 15*time.Second}}, afterPowerCut(15*time.Second))
		require.Equal(t, 110*time.Minute-15*time.Second, afterPowerCut(10 * time.Minute)[0].Left)
		require.Equal(t, time.Hour, afterPowerCut(24 * time.Hour)[0].Left, "downtime does not count")

		run(open(), time.Hour-10*time.Second)
		require.False(t, open().State().Open)
		run(open(), 20*time.Second)
		require.True(t, open().State().Open)

		require.NoError(t, os.WriteFile(path, []byte("{torn"), 0o600))
		run(open(), corruptLeaseHold+time.Second)
		require.True(t, open().State().Open, "a corrupt file closes the gate only once")
	})
}

func FuzzLeases(f *testing.F) {
	f.Add([]byte(`{"format":1,"leases":[{"owner":"pilot","seconds":60}]}`))
	f.Add([]byte(`{"format":1,"leases":[{"owner":"","seconds":-1}]}`))
	f.Add([]byte(`{"format":1,"leases":[{"owner":"pilot","seconds":86401}]}`)) // longer than MaxLease
	f.Fuzz(func(t *testing.T, data []byte) {
		if l, ok := parseLeases(data); ok {
			require.LessOrEqual(t, len(l.Leases), MaxLeases)
			for _, l := range l.Leases {
				require.LessOrEqual(t, time.Duration(l.Seconds)*time.Second, MaxLease)
			}
		}
	})
}
