package component

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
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

// checkWindow applies Env.Window to a switch of the given kind. A rollback never waits.
func (r *Runner) checkWindow(v *verified.View, kind update.Kind) (_ cause.Cause, valid time.Duration) {
	if r.env.Window == nil || kind == update.Revert {
		return cause.Cause{}, 0
	}
	return r.env.Window(v, r.cfg.Name)
}

// withWindow adds the state of the update windows to a Wanted event. The second result is the time
// after which the event must be sent again, or 0.
func (r *Runner) withWindow(v *verified.View, e update.Event) (_ update.Event, valid time.Duration) {
	w, ok := e.(update.Wanted)
	if !ok {
		return e, 0
	}
	c, valid := r.checkWindow(v, w.Kind)
	w.WindowCode, w.Window = c.Code, c.Detail
	return w, valid
}

// ConfirmWindow returns an error if the window of the current update has closed while hooks ran and the
// voters responded.
func (r *Runner) ConfirmWindow() error {
	c, _ := r.checkWindow(r.node.Swarm.View(), r.current.Load().record.Kind)
	if c.Code == "" {
		return nil
	}
	r.Reconcile()
	return &Denial{Cause: c, Turn: true}
}

// reportsWindowAsLock reports whether a report must show a closed update lock in place of a closed
// window. Below rollout.WindowLevel, the voters would otherwise consider the robot ready.
func (r *Runner) reportsWindowAsLock(s *Snapshot) bool {
	if s.Phase != member.Staged || !s.Cause.Code.BlockedByWindow() {
		return false
	}
	v := r.node.Swarm.View()
	return v != nil && v.Order != nil && v.Order.Level < feature.UpdateWindows
}
