package problem

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

func TestATimeoutIsNamed(t *testing.T) {
	for _, err := range []error{context.DeadlineExceeded, api.ProblemOf(context.DeadlineExceeded)} {
		require.Equal(t, "the command timed out (see --timeout)", Display(Of(err)).Reason)
	}
	require.Equal(t, api.TimedOut, Of(context.DeadlineExceeded).Code)
}

func TestAnInterruptIsNamed(t *testing.T) {
	require.Equal(t, "the command was interrupted", Display(Of(context.Canceled)).Reason)
}

func TestARefusedInviteNamesItsRemedyOnce(t *testing.T) {
	p := Display(Of(fmt.Errorf("%w: %s", node.ErrRefused, join.UsedUp.Text())))
	require.Equal(t, "cannot join the swarm: the invite has been used up", p.Reason)
	require.Contains(t, p.Next, "starling invite")
}

func TestDisplayRewordsFixedTexts(t *testing.T) {
	p := Of(fmt.Errorf("publish: %w", rollout.ErrStale))
	require.Equal(t, "publish: the request is out of date", Display(p).Reason)
	require.Contains(t, p.Reason, rollout.ErrStale.Error())
}
