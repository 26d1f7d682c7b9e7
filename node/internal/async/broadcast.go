// Package async holds the concurrency helpers that the services of a node share.
package async

import (
	"sync"
)

// Signal puts a value into a channel of depth 1, if there is none.
func Signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Broadcast wakes everybody who waits, any number of times.
type Broadcast struct {
	mu sync.Mutex // guards c
	c  chan struct{}
}

func NewBroadcast() *Broadcast { return &Broadcast{c: make(chan struct{})} }

// Next is closed at the next wake.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.c
}

func (b *Broadcast) Wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.c)
	b.c = make(chan struct{})
}
