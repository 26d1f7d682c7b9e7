package rpc

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// The requests of one member are handled one at a time, and do not delay other members.
func TestRequestsOfOneMemberAreSerialized(t *testing.T) {
	var a Slots
	greedy, other := envelope.Key{1}, envelope.Key{2}
	done, err := a.Acquire(t.Context(), greedy)
	require.NoError(t, err)
	given, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = a.Acquire(given, greedy)
	require.ErrorIs(t, err, context.Canceled)
	end, err := a.Acquire(t.Context(), other)
	require.NoError(t, err)
	end()
	done()
	done, err = a.Acquire(t.Context(), greedy)
	require.NoError(t, err)
	done()
	require.Empty(t, a.byPeer, "nobody is remembered")
}
