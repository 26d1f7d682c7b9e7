package cli

import (
	"context"
	"sync/atomic"
	"time"
)

// A pausableTimeout is a context that ends after a time in which somebody who is asked something
// may think for as long as it takes.
type pausableTimeout struct {
	context.Context
	cancel func()
	timer  *time.Timer
	limit  time.Duration
	over   atomic.Bool // the time, and not ctx, has ended it
}

func withPausableTimeout(ctx context.Context, limit time.Duration) *pausableTimeout {
	a := &pausableTimeout{limit: limit}
	a.Context, a.cancel = context.WithCancel(ctx)
	a.timer = time.AfterFunc(limit, func() {
		a.over.Store(true)
		a.cancel()
	})
	return a
}

// Err is context.DeadlineExceeded when the time is over.
func (a *pausableTimeout) Err() error {
	err := a.Context.Err()
	if err != nil && a.over.Load() {
		return context.DeadlineExceeded
	}
	return err
}

// pause stops the time until the returned function is called, from when on the whole of it
// is left.
func (a *pausableTimeout) pause() (resume func()) {
	if a == nil || !a.timer.Stop() {
		return func() {}
	}
	return func() { a.timer.Reset(a.limit) }
}

// end frees what a holds.
func (a *pausableTimeout) end() {
	if a != nil {
		a.timer.Stop()
		a.cancel()
	}
}
