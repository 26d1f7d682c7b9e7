package component

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/update"
)

// turnWatchTimeout is how long after a refusal the end of another robot's turn is awaited, and
// queueWatchTimeout is the same for a queued robot. They exceed the state machine's backoff, whose
// next request starts a new watch.
const (
	turnWatchTimeout  = 5 * time.Second
	queueWatchTimeout = 65 * time.Second
)

// armInTurn requests permission to switch, and sends the response to the state machine. If it is
// another robot's turn, it also signals the end of that turn. The watch starts before the request,
// because the turn may end during it.
func (r *Runner) armInTurn(ctx context.Context, g *errgroup.Group, a update.Arm) {
	watch, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan bool, 1)
	g.Go(func() error {
		ended <- r.node.Permits.AwaitTurnEnd(watch)
		return nil
	})
	e := r.arm(ctx, a)
	r.send(ctx, e)
	timeout := turnWatchTimeout
	if refused, _ := e.(update.Refused); !refused.Turn {
		return
	} else if refused.Queued {
		timeout = queueWatchTimeout
	}
	defer time.AfterFunc(timeout, cancel).Stop()
	if <-ended {
		r.send(ctx, update.TurnEnded{Op: a.Op})
	}
}
