package main

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestAQuietWatchLooksEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, gone := time.Now(), errors.New("the agent is gone")
		watch := func(ctx context.Context) iter.Seq2[*node.Status, error] {
			return func(yield func(*node.Status, error) bool) {
				if !yield(&node.Status{Time: time.Now()}, nil) {
					return
				}
				select {
				case <-time.After(2500 * time.Millisecond):
					yield(nil, gone)
				case <-ctx.Done():
				}
			}
		}
		var at []time.Duration
		var last error
		for s, err := range repeated(t.Context(), watch) {
			if last = err; err == nil {
				at = append(at, s.Time.Sub(began))
			}
		}
		require.Equal(t, []time.Duration{0, time.Second, 2 * time.Second}, at)
		require.Equal(t, gone, last)

		began = time.Now()
		for range repeated(t.Context(), watch) {
			break
		}
		require.Zero(t, time.Since(began), "who has seen enough does not wait for the watch")
	})
}
