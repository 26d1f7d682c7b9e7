package unit

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/installtypes"
)

// TestSystemctlErrorKeepsTheRelevantPart checks that only the relevant part of systemctl's message is
// kept.
func TestSystemctlErrorKeepsTheRelevantPart(t *testing.T) {
	for stderr, want := range map[string]string{
		"Failed to restart nav.service: Unit nav.service is masked.\n":                                     "Unit nav.service is masked.",
		"Warning: The unit file changed on disk.\nJob for nav.service failed.\nSee \"systemctl status\"\n": "Job for nav.service failed.",
		"": "systemctl restart: exit status 1",
	} {
		require.EqualError(t, systemctlError("restart", errors.New("exit status 1"), stderr), want)
	}
}

// In the middle of "systemctl restart" a unit is down, but has not exited on its own.
func TestUnitRestartIsNotAnExit(t *testing.T) {
	was := observation{watched: true, up: true, invocation: "1"}
	now, change := was.next(State{"ActiveState": "failed", "InvocationID": "1", "Job": "77"})
	require.Zero(t, change)
	_, change = now.next(State{"ActiveState": "active", "InvocationID": "2"})
	require.Equal(t, &installtypes.Turn{On: true}, change.turn)
}
