package format

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClock(t *testing.T) {
	for seconds, want := range map[float64]string{0: "0.0 s", 41.24: "41.2 s", 725: "12m05s", 12000: "3h20m"} {
		require.Equal(t, want, Seconds(seconds))
	}
}

func TestProgressUsesTheTermsOfMessages(t *testing.T) {
	require.Equal(t, "completed", Progress("done", "done"))
	require.Equal(t, "rolled back in canary", Progress("reverted", "canary"))
	require.Equal(t, "running in wave 1", Progress("running", "wave 1"))
}
