package netsim

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// awaitImmediately is like await, but returns at the instant at which c becomes true. The observer
// normally polls the nodes at intervals, and a robot can pass through several update phases between
// two polls. So one goroutine per node watches for c and requests an immediate poll.
func (w *World) awaitImmediately(ctx context.Context, c scenario.Condition) error {
	if c.Release == "" || c.Event == scenario.Published || c.Event == scenario.SafeToLeave { // no order or phase shows these conditions
		return w.await(ctx, c)
	}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	began, shown := time.Since(Start), make(chan struct{}, 1)
	watched := map[*nodeRun]bool{}
	for !w.isMet(c) {
		for _, m := range w.machines() {
			if l := m.running(); l != nil && !watched[l] {
				watched[l] = true
				go w.watchNode(watching, l, c, shown)
			}
		}
		select {
		case <-shown:
			if err := w.pollNow(ctx); err != nil {
				return err
			}
		case <-time.After(tick): // a node may have started meanwhile
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	stop()
	return w.awaitDelay(ctx, c, began)
}

// watchNode sends on the given channel whenever the node reaches the stage or phase that c waits
// for. It returns when the node stops or ctx ends.
func (w *World) watchNode(ctx context.Context, l *nodeRun, c scenario.Condition, shown chan<- struct{}) {
	for read := uint64(0); ; {
		changed := l.node.Changed()
		so := w.showsStage(l.node.View(), c)
		for _, e := range l.node.Events(read) {
			read = max(read, e.Number)
			so = so || e.Kind == "phase" && e.Phase == c.Event && w.refOf(e.Component, e.Release) == c.Release
		}
		if so {
			async.Signal(shown)
		}
		select {
		case <-changed:
		case <-l.done:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (w *World) showsStage(v *node.View, c scenario.Condition) bool {
	if v == nil || v.Order == nil || v.Order.Rollout == nil {
		return false
	}
	r := v.Order.Rollout
	return w.refOf(r.Component, r.Release.Version) == c.Release && slices.Contains(eventsOf(v.Order), c.Event)
}

// pollNow makes the observer poll every node immediately, and waits until the poll is complete.
func (w *World) pollNow(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case w.observer.pollRequests <- done:
		<-done
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// observerSleep waits for d while serving the requests of pollNow.
func (w *World) observerSleep(d time.Duration) {
	for over := time.After(d); ; {
		select {
		case done := <-w.observer.pollRequests:
			w.readNodes()
			close(done)
		case <-over:
			return
		}
	}
}
