package problem

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/api"
)

func TestATimeoutIsNamed(t *testing.T) {
	require.Equal(t, "the time that --timeout gives is over", Of(context.DeadlineExceeded).Reason)
	require.Equal(t, api.TimedOut, Of(context.DeadlineExceeded).Code)
}
