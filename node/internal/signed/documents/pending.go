package documents

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// pendingDocuments tracks the documents that this node is fetching, so that a voter can delay its
// response until it has the requested document. All robots, including the voters, need a release's
// manifest at the same moment. If a voter responded "not found", its requesters would all contact
// the operator node instead. The zero value is ready to use, and it is safe for concurrent use.
type pendingDocuments struct {
	mu   sync.Mutex
	done map[manifest.Digest]chan struct{} // closed when the first fetch of the document returns
}

// begin marks a document as being fetched until the returned function is called.
func (c *pendingDocuments) begin(d manifest.Digest) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done[d] != nil {
		return func() {}
	}
	if c.done == nil {
		c.done = map[manifest.Digest]chan struct{}{}
	}
	done := make(chan struct{})
	c.done[d] = done
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.done, d)
		close(done)
	}
}

// await waits until a document is no longer being fetched. The parameter most is the longest time
// to wait.
func (c *pendingDocuments) await(ctx context.Context, d manifest.Digest, most time.Duration) {
	c.mu.Lock()
	done := c.done[d]
	c.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(most):
	case <-ctx.Done():
	}
}
