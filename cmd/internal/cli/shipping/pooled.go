package shipping

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/operator"
)

// pooledChunks decides which chunks a thin file omits, and keeps them in the node's store until the import.
type pooledChunks struct {
	pool     store.Pool
	check    *store.ChunkCheck
	reserved *store.Reservation
	active   map[manifest.Digest]*manifest.Manifest // the images of the active release
	running  map[manifest.Digest]bool               // their chunks, of which robots have copies
	suspect  bool                                   // the node has found damage, so the disk may have caused more

	mu      sync.Mutex // guards omitted
	omitted map[manifest.Chunk]bool
}

// reservePool reserves all images in a directory. The file stamps remembers the verified chunks. The caller
// must call release.
func reservePool(ctx context.Context, v *operator.Operator, images, component, stamps string) (*pooledChunks, error) {
	pool := store.PoolIn(images)
	reserved, err := pool.Reserve()
	if err != nil {
		return nil, err
	}
	p := &pooledChunks{
		pool: pool, check: pool.NewChunkCheck(stamps), reserved: reserved, active: activeImages(ctx, v, component),
		running: map[manifest.Digest]bool{}, suspect: v.Status.Warns(storeDamaged), omitted: map[manifest.Chunk]bool{},
	}
	for _, m := range p.active {
		for _, c := range m.Chunks {
			p.running[c.Digest] = true
		}
	}
	return p, nil
}

// activeImages returns the manifests of a component's active release, as far as the node has them.
func activeImages(ctx context.Context, v *operator.Operator, component string) map[manifest.Digest]*manifest.Manifest {
	all, active := map[manifest.Digest]*manifest.Manifest{}, v.Swarm().Active(component)
	if active.IsZero() {
		return all
	}
	rel, _, err := v.FetchRelease(ctx, active)
	for i := 0; err == nil && i < len(rel.Variants); i++ {
		var m *manifest.Manifest
		if m, err = v.Manifest(ctx, rel.Variants[i].Manifest); err == nil {
			all[rel.Variants[i].Manifest] = m
		}
	}
	return all
}

// has implements bundle.Cache.Has. It always reads a chunk of which the pool may have the only copy.
func (p *pooledChunks) has(c manifest.Chunk) bool {
	p.mu.Lock()
	known := p.omitted[c]
	p.mu.Unlock()
	if known {
		return true
	}
	if !p.check.Intact(c, p.suspect || !p.running[c.Digest]) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.omitted[c] = true
	return true
}

// narrow ends the reservation of the images that the finished build does not need.
func (p *pooledChunks) narrow(ctx context.Context, v *operator.Operator) {
	keep, uncovered := slices.Collect(maps.Keys(p.active)), maps.Clone(p.omitted)
	maps.DeleteFunc(uncovered, func(c manifest.Chunk, _ bool) bool { return p.running[c.Digest] })
	for _, d := range p.reserved.Images() {
		before := len(uncovered)
		if before == 0 || p.active[d] != nil {
			continue
		}
		m, err := v.Manifest(ctx, d)
		for n := 0; err == nil && n < len(m.Chunks); n++ {
			delete(uncovered, m.Chunks[n])
		}
		if err != nil || len(uncovered) < before { // without its manifest, the image may have any chunk
			keep = append(keep, d)
		}
	}
	p.reserved.Release(keep...)
}

// forgetLost reports whether the pool has lost an omitted chunk. The next build then includes it.
func (p *pooledChunks) forgetLost() bool {
	before := len(p.omitted)
	maps.DeleteFunc(p.omitted, func(c manifest.Chunk, _ bool) bool { return !p.pool.Has(c) })
	return len(p.omitted) < before
}

// release ends the reservation. p may be nil.
func (p *pooledChunks) release() {
	if p != nil {
		p.reserved.Release()
	}
}
