package problem

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
)

func TestATimeoutIsNamed(t *testing.T) {
	require.Equal(t, "the command timed out (see --timeout)", Of(context.DeadlineExceeded).Reason)
	require.Equal(t, api.TimedOut, Of(context.DeadlineExceeded).Code)
}

func TestDisplayRewordsFixedTexts(t *testing.T) {
	p := Of(fmt.Errorf("publish: %w", rollout.ErrStale))
	require.Equal(t, "publish: the request is out of date", Display(p).Reason)
	require.Contains(t, p.Reason, rollout.ErrStale.Error())
}
