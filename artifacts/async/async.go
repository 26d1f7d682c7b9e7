// Package async holds the concurrency helpers that the parts of Starling share.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package async

import (
	"context"
	"iter"
	"math/rand/v2"
	"sync"
	"time"
)

// Signal sends to a channel of capacity 1 without blocking. It does nothing if a signal is pending.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// A Broadcast wakes all waiting goroutines. It can be used any number of times. The zero value is
// ready to use.
type Broadcast struct {
	mu sync.Mutex // guards c
	c  chan struct{}
}

// NewBroadcast returns a Broadcast that is ready to use.
func NewBroadcast() *Broadcast { return &Broadcast{c: make(chan struct{})} }

// Next returns a channel that is closed at the next call of Wake.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c == nil {
		b.c = make(chan struct{})
	}
	return b.c
}

// Wake closes the channel that Next has returned since the last Wake.
func (b *Broadcast) Wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c != nil {
		close(b.c)
		b.c = nil
	}
}

// Jitter returns a random duration within ±50% of d, so that robots that started together do not
// act at the same time.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// IsClosed reports, without blocking, whether c is closed. Nothing may be sent on c.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Every yields immediately, and then once per period until ctx ends. Like a time.Ticker, it skips
// ticks if the body of the loop is slow.
func Every(ctx context.Context, period time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		tick := time.NewTicker(period)
		defer tick.Stop()
		for yield(time.Now()) {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}
}

// Ticks is like Every, but first yields after one period.
func Ticks(ctx context.Context, period time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		first := true
		for now := range Every(ctx, period) {
			if !first && !yield(now) {
				return
			}
			first = false
		}
	}
}

// Poll calls done immediately, and then once per period until it returns true. It returns the
// error of ctx if ctx ends first.
func Poll(ctx context.Context, period time.Duration, done func() bool) error {
	for range Every(ctx, period) {
		if done() {
			return nil
		}
	}
	return ctx.Err()
}
