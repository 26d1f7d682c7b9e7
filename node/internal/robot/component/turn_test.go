package component

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A queuedNode refuses each switch because it is another robot's turn, which then ends.
type queuedNode struct{ *loneNode }

func (queuedNode) Arm(context.Context, string, manifest.Ref, bool) error {
	return &Denial{Cause: cause.Cause{Code: cause.AwaitsVoter, Detail: "r2 is updating"}, Turn: true}
}
func (queuedNode) AwaitTurnEnd(context.Context) bool { return true }

func TestTurnEndedEventFollowsTheRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newLone(t)
		r.node.Permits = queuedNode{n}
		var g errgroup.Group
		r.execute(t.Context(), &g, update.Arm{Op: 7})
		require.Equal(t, update.Refused{Op: 7, Code: cause.AwaitsVoter, Reason: "r2 is updating", Turn: true}, <-r.events)
		require.Equal(t, update.TurnEnded{Op: 7}, <-r.events)
		require.NoError(t, g.Wait())
	})
}
