package daemon

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClockSynchronized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok, err := true, errors.New("operation not permitted")
		synchronized := clockSynchronized(func() (bool, error) { return ok, err }, slog.New(slog.DiscardHandler))
		require.False(t, synchronized())
		ok, err = false, nil
		require.False(t, synchronized())
		ok = true
		require.True(t, synchronized())
		ok = false
		require.True(t, synchronized(), "the result is cached")
		time.Sleep(synchronizedFor)
		require.False(t, synchronized())
	})
}
