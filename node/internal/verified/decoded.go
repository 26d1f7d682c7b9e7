package verified

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/onlooker"
)

// maxDecoded bounds the documents of a kind that are kept decoded.
const maxDecoded = 64

// Decoded keeps documents that were read and verified, by their digest, so that those who
// look at the node again and again do not read the disk each time. A document never
// changes under its digest. At maxDecoded entries it starts anew. Its zero value is ready, and
// it is safe for concurrent use.
type Decoded[T any] struct {
	mu  sync.Mutex // guards all; never held across I/O
	all map[manifest.Digest]*T
}

// Get returns what was kept, or nil.
func (c *Decoded[T]) Get(g manifest.Digest) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[g]
}

// Keep keeps a document that was read.
func (c *Decoded[T]) Keep(g manifest.Digest, x *T) {
	if onlooker.Looks() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil || len(c.all) >= maxDecoded {
		c.all = map[manifest.Digest]*T{}
	}
	c.all[g] = x
}
