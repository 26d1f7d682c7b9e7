package cli

import (
	"context"
	"sync/atomic"
	"time"
)

// A pausableTimeout is a context with a timeout that can be suspended while the user answers a
// prompt.
type pausableTimeout struct {
	context.Context
	cancel  func()
	timer   *time.Timer
	limit   time.Duration
	expired atomic.Bool // the timer, not the parent, canceled the context
}

func withPausableTimeout(ctx context.Context, limit time.Duration) *pausableTimeout {
	a := &pausableTimeout{limit: limit}
	a.Context, a.cancel = context.WithCancel(ctx)
	a.timer = time.AfterFunc(limit, func() {
		a.expired.Store(true)
		a.cancel()
	})
	return a
}

// Err returns context.DeadlineExceeded if the timeout has expired.
func (a *pausableTimeout) Err() error {
	err := a.Context.Err()
	if err != nil && a.expired.Load() {
		return context.DeadlineExceeded
	}
	return err
}

// pause stops the timer. The returned function restarts it with the full duration.
func (a *pausableTimeout) pause() (resume func()) {
	if a == nil || !a.timer.Stop() {
		return func() {}
	}
	return func() { a.timer.Reset(a.limit) }
}

// stop releases the timer and the context.
func (a *pausableTimeout) stop() {
	if a != nil {
		a.timer.Stop()
		a.cancel()
	}
}
