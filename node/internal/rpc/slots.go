package rpc

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Slots lets each member be answered one document at a time. Its zero value is ready,
// and it is safe for concurrent use.
type Slots struct {
	mu sync.Mutex // guards of; not held while anybody waits
	of map[envelope.Key]*slot
}

// An asker is a member that is being answered.
type slot struct {
	turn  chan struct{} // holds one token, taken by the answer that is made
	users int           // answers that are made or wait; at zero it is forgotten
}

// Acquire waits until the member's other answers are done, and returns what ends this one.
// Its error is ctx's.
func (a *Slots) Acquire(ctx context.Context, k envelope.Key) (done func(), err error) {
	a.mu.Lock()
	if a.of == nil {
		a.of = map[envelope.Key]*slot{}
	}
	m := a.of[k]
	if m == nil {
		m = &slot{turn: make(chan struct{}, 1)}
		a.of[k] = m
	}
	m.users++
	a.mu.Unlock()
	select {
	case m.turn <- struct{}{}:
		return func() {
			<-m.turn
			a.release(k, m)
		}, nil
	case <-ctx.Done():
		a.release(k, m)
		return nil, ctx.Err()
	}
}

func (a *Slots) release(k envelope.Key, m *slot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.users--; m.users == 0 {
		delete(a.of, k)
	}
}
