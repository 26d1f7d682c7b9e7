package install

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAGateFollowsTheRunningRelease(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gate")
	g := NewReleaseGate(GateNone, path)
	require.ErrorIs(t, g.Hold("nav", time.Minute, ""), ErrGateMode)
	require.NoError(t, g.Follow(GateHold))
	require.NoError(t, g.Hold("nav", time.Minute, "flying"))
	require.NoError(t, g.Follow(GateHold))
	require.False(t, g.State().Open, "a restart of the program keeps its holds")

	restarted := NewReleaseGate(GateNone, path)
	require.NoError(t, restarted.Follow(GateHold))
	require.Equal(t, "held by nav: flying", restarted.State().Reason)

	require.NoError(t, g.Follow(GatePermit))
	require.Equal(t, GateState{Mode: GatePermit, Reason: "no permit", Declared: true}, g.State(), "a hold must not become a permit")
	require.NoError(t, g.Follow(GateHold))
	require.True(t, g.State().Open, "the hold must not return")
}

func TestTheRobotsOwnLockModeWins(t *testing.T) {
	for _, own := range []GateMode{GateNone, GatePermit, GateHold} {
		g, err := NewGate(own, filepath.Join(t.TempDir(), "gate"))
		require.NoError(t, err)
		for _, declared := range []GateMode{GateNone, GatePermit, GateHold} {
			require.NoError(t, g.Follow(declared))
			require.Equal(t, own, g.State().Mode)
		}
		require.Equal(t, own == GatePermit, g.Override(time.Minute, "parked") == nil)
	}
}

func TestAnOverrideEndsTheHoldsOfADeclaredLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "gate")
		g := NewReleaseGate(GateNone, path)
		require.NoError(t, g.Follow(GateHold))
		require.NoError(t, g.Hold("nav", time.Hour, ""))
		require.NoError(t, g.Override(time.Minute, "parked"))
		require.True(t, g.State().Open)
		require.ErrorIs(t, g.Renew("nav", time.Hour), ErrLeaseLost)
		require.ErrorIs(t, g.Hold("nav", time.Hour, ""), ErrLease)
		require.Empty(t, NewReleaseGate(GateHold, path).State().Leases, "the override must not return as a hold")

		time.Sleep(time.Minute) // virtual time
		require.NoError(t, g.Hold("nav", time.Hour, ""))
	})
}

func TestOnlyAValidLeaseIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewReleaseGate(GateHold, filepath.Join(t.TempDir(), "gate"))
		require.NoError(t, g.Hold("nav", time.Minute, "flying"))
		time.Sleep(59 * time.Second) // virtual time
		require.NoError(t, g.Renew("nav", time.Minute))
		require.Equal(t, []Lease{{"nav", "flying", time.Minute}}, g.State().Leases)
		time.Sleep(time.Minute)
		require.ErrorIs(t, g.Renew("nav", time.Minute), ErrLeaseLost)
		require.True(t, g.State().Open)
	})
}
