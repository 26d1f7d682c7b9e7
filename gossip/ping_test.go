package gossip

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPingBlocksWhileTheTableIsLocked(t *testing.T) {
	m, err := New(goodConfig(t))
	require.NoError(t, err)
	require.NoError(t, m.Ping(t.Context()), "nobody to ask before Run")
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	for m.list.Load() == nil {
		select {
		case err := <-done:
			t.Fatal(err)
		case <-m.Changes():
		case <-time.After(time.Millisecond):
		}
	}
	require.NoError(t, m.Ping(ctx))

	m.table.mu.Lock()
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, m.Ping(short), context.DeadlineExceeded)
	m.table.mu.Unlock()
	require.NoError(t, m.Ping(ctx))
	stop()
	require.NoError(t, <-done)
	require.NoError(t, m.Close())
	noLeaks(t)
}
