package rpc

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// Slots limits each member to one request at a time. The zero value is ready to use, and it is safe
// for concurrent use.
type Slots struct {
	mu     sync.Mutex // guards byPeer; not held while waiting
	byPeer map[envelope.Key]*slot
}

// A slot serialises the requests of one member.
type slot struct {
	busy  chan struct{} // capacity 1; full while a request is being handled
	users int           // running and waiting requests; the slot is deleted at zero
}

// Acquire waits until no other caller holds the slot (a per-member lock) of member k, and takes it.
// The returned function releases the slot. The only possible error is ctx.Err().
func (a *Slots) Acquire(ctx context.Context, k envelope.Key) (done func(), err error) {
	a.mu.Lock()
	if a.byPeer == nil {
		a.byPeer = map[envelope.Key]*slot{}
	}
	m := a.byPeer[k]
	if m == nil {
		m = &slot{busy: make(chan struct{}, 1)}
		a.byPeer[k] = m
	}
	m.users++
	a.mu.Unlock()
	select {
	case m.busy <- struct{}{}:
		return func() {
			<-m.busy
			a.release(k, m)
		}, nil
	case <-ctx.Done():
		a.release(k, m)
		return nil, ctx.Err()
	}
}

// Serialize returns a handler that holds the peer's slot while it calls h.
func (a *Slots) Serialize(h Handler) Handler {
	return func(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
		done, err := a.Acquire(ctx, peer)
		if err != nil {
			return nil, err
		}
		defer done()
		return h(ctx, peer, request)
	}
}

func (a *Slots) release(k envelope.Key, m *slot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.users--; m.users == 0 {
		delete(a.byPeer, k)
	}
}
