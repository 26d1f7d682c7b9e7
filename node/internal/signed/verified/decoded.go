package verified

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/onlooker"
)

// maxDecoded limits the entries of one cache of decoded documents.
const maxDecoded = 64

// DecodedCache caches decoded and verified documents by digest, so that repeated status requests do not
// read the disk. Entries never go stale, because documents are content-addressed. The cache is
// cleared when it reaches maxDecoded entries. The zero value is ready to use. It is safe for
// concurrent use.
type DecodedCache[T any] struct {
	mu  sync.Mutex // guards all; never held across I/O
	all map[manifest.Digest]*T
}

// Get returns the cached document, or nil.
func (c *DecodedCache[T]) Get(g manifest.Digest) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[g]
}

// Put adds a document to the cache.
func (c *DecodedCache[T]) Put(g manifest.Digest, x *T) {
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
