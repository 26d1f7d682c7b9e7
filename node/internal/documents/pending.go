package documents

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// pendingDocuments are those that this node is asking others for. All robots want a release's manifest
// in the same moment, the voters among them: a voter that said "not here" would send its share
// of the swarm to the operator's node. The zero value is ready, and safe for concurrent use.
type pendingDocuments struct {
	mu   sync.Mutex
	over map[manifest.Digest]chan struct{} // closed when the first who asks for it has returned
}

// begin notes that a document is asked for, until end is called.
func (c *pendingDocuments) begin(d manifest.Digest) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over[d] != nil {
		return func() {}
	}
	if c.over == nil {
		c.over = map[manifest.Digest]chan struct{}{}
	}
	over := make(chan struct{})
	c.over[d] = over
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.over, d)
		close(over)
	}
}

// await returns when a document is no longer asked for, and after most at the latest.
func (c *pendingDocuments) await(ctx context.Context, d manifest.Digest, most time.Duration) {
	c.mu.Lock()
	over := c.over[d]
	c.mu.Unlock()
	if over == nil {
		return
	}
	select {
	case <-over:
	case <-time.After(most):
	case <-ctx.Done():
	}
}
